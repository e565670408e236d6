# What the rules say in cases that matter: promtool test rules alerts_test.yml
#
# Each case in which an alert has to fire stands beside one in which it must not. Alerts of one plain comparison are left out.

rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: the runbook opens on a node that answers, also for an alert about the whole cluster
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-a", instance="ft1:8444"}', values: '1 0x10'}
      - {series: 'up{job="flotilla-a", instance="ft2:8444"}', values: '0 1x10'}
      - {series: 'flotilla_primary{job="flotilla-b", instance="ft3:8444"}', values: '0x10'}
      - {series: 'flotilla_ready{job="flotilla-b", instance="ft3:8444"}', values: '0x10'}
      - {series: 'up{job="flotilla-b", instance="ft3:8444"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 4m
        alertname: FlotillaNodeDown
        exp_alerts:
          - exp_labels: {job: flotilla-a, instance: "ft1:8444", severity: warning}
            exp_annotations:
              summary: ft1:8444 of flotilla-a does not answer
              description: Its process or host is down, or Prometheus cannot reach it or log in. The others have taken its work over.
              runbook_url: https://ft2:8444/manual/runbooks/node-down.html
      - eval_time: 4m
        alertname: FlotillaNoPrimary
        exp_alerts:
          - exp_labels: {job: flotilla-b, severity: critical}
            exp_annotations:
              summary: flotilla-b has no primary with a majority
              description: Nothing is committed. Every change is refused or waits, uploads and events too.
              runbook_url: https://ft3:8444/manual/runbooks/no-primary.html

  - name: no primary, and none is heard
    interval: 15s
    input_series:
      - {series: 'flotilla_primary{job="flotilla-a", instance="1"}', values: '0x40'}
      - {series: 'flotilla_primary{job="flotilla-a", instance="2"}', values: '0x40'}
      - {series: 'flotilla_ready{job="flotilla-a", instance="1"}', values: '0x40'}
      - {series: 'flotilla_ready{job="flotilla-a", instance="2"}', values: '0x40'}
      # The primary of this cluster is not reached by Prometheus, but by node 2.
      - {series: 'flotilla_primary{job="flotilla-b", instance="2"}', values: '0x40'}
      - {series: 'flotilla_ready{job="flotilla-b", instance="2"}', values: '1x40'}
      # A hand-over in the moment of a scrape.
      - {series: 'flotilla_primary{job="flotilla-c", instance="1"}', values: '1x10 0 1x30'}
      - {series: 'flotilla_ready{job="flotilla-c", instance="1"}', values: '1x10 0 1x30'}
      # A primary without a majority, which calls itself primary and ready as before; and one that has nothing to do.
      - {series: 'flotilla_primary{job="flotilla-d", instance="1"}', values: '1x40'}
      - {series: 'flotilla_ready{job="flotilla-d", instance="1"}', values: '1x40'}
      - {series: 'flotilla_log_committed_index{job="flotilla-d", instance="1"}', values: '50 51 52 54x37'}
      - {series: 'flotilla_primary{job="flotilla-e", instance="1"}', values: '1x40'}
      - {series: 'flotilla_log_committed_index{job="flotilla-e", instance="1"}', values: '50 51 53 54 56 57 59 60 62 63 65'}
      - {series: 'flotilla_log_committed_index{job="flotilla-e", instance="2"}', values: '50x10'}
    promql_expr_test:
      - eval_time: 2m30s
        expr: count by (job, severity) (ALERTS{alertname="FlotillaNoPrimary", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-a", severity="critical"}', value: 1}
          - {labels: '{job="flotilla-d", severity="critical"}', value: 1}
      - eval_time: 2m45s
        expr: count by (job) (ALERTS{alertname="FlotillaNoPrimary", alertstate="firing", job="flotilla-c"})
        exp_samples: []

  - name: the margin of the quorum, by members and those that are up
    interval: 1m
    input_series:
      - {series: 'flotilla_members{job="flotilla-1-of-1"}', values: '1x10'}
      - {series: 'flotilla_members_up{job="flotilla-1-of-1"}', values: '1x10'}
      - {series: 'flotilla_members{job="flotilla-1-of-2"}', values: '2x10'}
      - {series: 'flotilla_members_up{job="flotilla-1-of-2"}', values: '1x10'}
      - {series: 'flotilla_members{job="flotilla-2-of-2"}', values: '2x10'}
      - {series: 'flotilla_members_up{job="flotilla-2-of-2"}', values: '2x10'}
      - {series: 'flotilla_members{job="flotilla-2-of-3"}', values: '3x10'}
      - {series: 'flotilla_members_up{job="flotilla-2-of-3"}', values: '2x10'}
      - {series: 'flotilla_members{job="flotilla-3-of-3"}', values: '3x10'}
      - {series: 'flotilla_members_up{job="flotilla-3-of-3"}', values: '3x10'}
      - {series: 'flotilla_members{job="flotilla-3-of-4"}', values: '4x10'}
      - {series: 'flotilla_members_up{job="flotilla-3-of-4"}', values: '3x10'}
      - {series: 'flotilla_members{job="flotilla-2-of-4"}', values: '4x10'}
      - {series: 'flotilla_members_up{job="flotilla-2-of-4"}', values: '2x10'}
      - {series: 'flotilla_members{job="flotilla-4-of-5"}', values: '5x10'}
      - {series: 'flotilla_members_up{job="flotilla-4-of-5"}', values: '4x10'}
      - {series: 'flotilla_members{job="flotilla-3-of-5"}', values: '5x10'}
      - {series: 'flotilla_members_up{job="flotilla-3-of-5"}', values: '3x10'}
      - {series: 'flotilla_members{job="flotilla-4-of-7"}', values: '7x10'}
      - {series: 'flotilla_members_up{job="flotilla-4-of-7"}', values: '4x10'}
    promql_expr_test:
      - eval_time: 8m
        expr: count by (job) (ALERTS{alertname="FlotillaQuorumMarginLost", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-1-of-2"}', value: 1}
          - {labels: '{job="flotilla-2-of-3"}', value: 1}
          - {labels: '{job="flotilla-2-of-4"}', value: 1}
          - {labels: '{job="flotilla-3-of-5"}', value: 1}

  - name: a witness is never ready, another node has to be
    interval: 1m
    input_series:
      - {series: 'flotilla_ready{job="flotilla", instance="1"}', values: '1x10'}
      - {series: 'flotilla_ready{job="flotilla", instance="2"}', values: '0x10'}
      - {series: 'flotilla_ready{job="flotilla", instance="3", role="witness"}', values: '0x10'}
      - {series: 'up{job="flotilla", instance="4"}', values: '0x10'}
      - {series: 'up{job="something-else", instance="5"}', values: '0x10'}
    promql_expr_test:
      - eval_time: 8m
        expr: count by (instance, severity) (ALERTS{alertname="FlotillaNodeNotReady", alertstate="firing"})
        exp_samples: [{labels: '{instance="2", severity="warning"}', value: 1}]
      - eval_time: 8m
        expr: count by (instance) (ALERTS{alertname="FlotillaNodeDown", severity="warning", alertstate="firing"})
        exp_samples: [{labels: '{instance="4"}', value: 1}]

  - name: a link counts while all members run
    interval: 1m
    input_series:
      - {series: 'flotilla_link_up{job="flotilla-cut", instance="1", node="2"}', values: '0x10'}
      - {series: 'flotilla_members{job="flotilla-cut", instance="1"}', values: '3x10'}
      - {series: 'flotilla_members_up{job="flotilla-cut", instance="1"}', values: '3x10'}
      - {series: 'flotilla_link_up{job="flotilla-dead", instance="1", node="2"}', values: '0x10'}
      - {series: 'flotilla_members{job="flotilla-dead", instance="1"}', values: '3x10'}
      - {series: 'flotilla_members_up{job="flotilla-dead", instance="1"}', values: '2x10'}
    promql_expr_test:
      - eval_time: 8m
        expr: count by (job, node) (ALERTS{alertname="FlotillaLinkDown", alertstate="firing"})
        exp_samples: [{labels: '{job="flotilla-cut", node="2"}', value: 1}]

  - name: a busy node is behind by thousands of entries, a stuck one by minutes
    interval: 15s
    input_series:
      - {series: 'flotilla_log_committed_index{job="flotilla", instance="1"}', values: '0+50000x60'}
      - {series: 'flotilla_log_applied_index{job="flotilla", instance="1"}', values: '0+50000x60'}
      - {series: 'flotilla_log_committed_index{job="flotilla", instance="2"}', values: '0 0+50000x60'}
      - {series: 'flotilla_log_applied_index{job="flotilla", instance="2"}', values: '0 0+50000x60'}
      - {series: 'flotilla_log_committed_index{job="flotilla", instance="3"}', values: '0+50000x60'}
      - {series: 'flotilla_log_applied_index{job="flotilla", instance="3"}', values: '0+50000x8 400000x52'}
    promql_expr_test:
      - eval_time: 10m
        expr: count by (instance) (ALERTS{alertname="FlotillaReplicationLag", alertstate="firing"})
        exp_samples: [{labels: '{instance="3"}', value: 1}]

  - name: the pace of a node that has nothing to do says nothing
    interval: 1m
    input_series:
      - {series: 'flotilla_gmp_round_seconds{job="flotilla", instance="busy"}', values: '0.4x20'}
      - {series: 'flotilla_gmp_claimed_total{job="flotilla", instance="busy"}', values: '0+100x20'}
      - {series: 'flotilla_gmp_round_seconds{job="flotilla", instance="idle"}', values: '0.4x20'}
      - {series: 'flotilla_gmp_claimed_total{job="flotilla", instance="idle"}', values: '7x20'}
      - {series: 'flotilla_gmp_round_seconds{job="flotilla", instance="fast"}', values: '0.02x20'}
      - {series: 'flotilla_gmp_claimed_total{job="flotilla", instance="fast"}', values: '0+100x20'}
    promql_expr_test:
      - eval_time: 15m
        expr: count by (instance) (ALERTS{alertname="FlotillaCommitsSlow", alertstate="firing"})
        exp_samples: [{labels: '{instance="busy"}', value: 1}]

  - name: a queue that is slow, and one that stands
    interval: 1m
    input_series:
      - {series: 'flotilla_queue_oldest_ready_age_seconds{job="flotilla-slow"}', values: '400x30'}
      - {series: 'flotilla_events_completed_total{job="flotilla-slow"}', values: '0+5x30'}
      - {series: 'flotilla_queue_oldest_ready_age_seconds{job="flotilla-stuck"}', values: '0+60x30'}
      - {series: 'flotilla_events_completed_total{job="flotilla-stuck"}', values: '900x30'}
      - {series: 'flotilla_queue_oldest_ready_age_seconds{job="flotilla-quiet"}', values: '0x30'}
      - {series: 'flotilla_events_completed_total{job="flotilla-quiet"}', values: '900x30'}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (job, alertname) (ALERTS{alertname=~"FlotillaQueue.*", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-slow", alertname="FlotillaQueueOld"}', value: 1}
          - {labels: '{job="flotilla-stuck", alertname="FlotillaQueueOld"}', value: 1}
          - {labels: '{job="flotilla-stuck", alertname="FlotillaQueueStalled"}', value: 1}

  - name: a queue fills by events of all states, or by their data
    interval: 1m
    input_series:
      - {series: 'flotilla_queue_ready{job="flotilla", instance="1"}', values: '100x20'}
      - {series: 'flotilla_queue_waiting{job="flotilla", instance="1"}', values: '200x20'}
      - {series: 'flotilla_queue_blocked{job="flotilla", instance="1"}', values: '100x20'}
      - {series: 'flotilla_queue_leased{job="flotilla", instance="1"}', values: '10x20'}
      - {series: 'flotilla_queue_dead{job="flotilla", instance="1"}', values: '400x20'}
      - {series: 'flotilla_queue_outcome_unknown{job="flotilla", instance="1"}', values: '40x20'}
      - {series: 'flotilla_queue_events_max{job="flotilla", instance="1"}', values: '1000x20'}
      - {series: 'flotilla_queue_data_bytes{job="flotilla-data", instance="1"}', values: '96x20'}
      - {series: 'flotilla_queue_data_bytes_max{job="flotilla-data", instance="1"}', values: '100x20'}
    promql_expr_test:
      - eval_time: 10m
        expr: job:flotilla_queue_events_used:ratio
        exp_samples: [{labels: 'job:flotilla_queue_events_used:ratio{job="flotilla"}', value: 0.85}]
      - eval_time: 10m
        expr: count by (job, severity) (ALERTS{alertname="FlotillaQueueFilling", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla", severity="warning"}', value: 1}
          - {labels: '{job="flotilla-data", severity="warning"}', value: 1}
          - {labels: '{job="flotilla-data", severity="critical"}', value: 1}

  - name: a held file is reported once nobody has decided for a quarter of an hour
    interval: 1m
    input_series:
      - {series: 'flotilla_queue_oldest_held_age_seconds{job="flotilla-forgotten"}', values: '0+60x20'}
      - {series: 'flotilla_queue_oldest_held_age_seconds{job="flotilla-decided"}', values: '0+60x10 0x10'}
    promql_expr_test:
      - eval_time: 18m
        expr: count by (job) (ALERTS{alertname="FlotillaFilesHeld", alertstate="firing"})
        exp_samples: [{labels: '{job="flotilla-forgotten"}', value: 1}]

  - name: one dead letter can wait, a broken receiver cannot
    interval: 1m
    input_series:
      - {series: 'flotilla_queue_dead{job="flotilla-one"}', values: '1x20'}
      - {series: 'flotilla_events_failed_total{job="flotilla-one"}', values: '0x5 1x15'}
      - {series: 'flotilla_events_completed_total{job="flotilla-one"}', values: '0x20'}
      - {series: 'flotilla_queue_dead{job="flotilla-many"}', values: '0+5x20'}
      - {series: 'flotilla_events_failed_total{job="flotilla-many"}', values: '0+5x20'}
      - {series: 'flotilla_events_completed_total{job="flotilla-many"}', values: '0+20x20'}
    promql_expr_test:
      - eval_time: 18m
        expr: count by (job, severity) (ALERTS{alertname="FlotillaDeadLetters", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-one", severity="warning"}', value: 1}
          - {labels: '{job="flotilla-many", severity="warning"}', value: 1}
          - {labels: '{job="flotilla-many", severity="critical"}', value: 1}

  - name: requests that fail, in number and in share
    interval: 1m
    input_series:
      - {series: 'flotilla_gateway_requests_total{job="flotilla-bad", method="PUT", status="5xx"}', values: '0+30x20'}
      - {series: 'flotilla_gateway_requests_total{job="flotilla-bad", method="PUT", status="2xx"}', values: '0+100x20'}
      - {series: 'flotilla_gateway_requests_total{job="flotilla-good", method="PUT", status="5xx"}', values: '0+30x20'}
      - {series: 'flotilla_gateway_requests_total{job="flotilla-good", method="PUT", status="2xx"}', values: '0+3000x20'}
      - {series: 'flotilla_gateway_requests_total{job="flotilla-night", method="PUT", status="5xx"}', values: '0+1x20'}
    promql_expr_test:
      - eval_time: 15m
        expr: count by (job) (ALERTS{alertname="FlotillaGatewayErrors", alertstate="firing"})
        exp_samples: [{labels: '{job="flotilla-bad"}', value: 1}]

  - name: restarts of a process and of an actor, planned and not
    interval: 1m
    input_series:
      - {series: 'flotilla_up_seconds{job="flotilla", instance="upgraded"}', values: '1000+60x20 0+60x30'}
      - {series: 'flotilla_up_seconds{job="flotilla", instance="crashing"}', values: '90 20 70 10 60 5 70 3 60 60x40'}
      - {series: 'flotilla_actor_restarts{job="flotilla", instance="1", actor="mesh-peer-2"}', values: '0x20 0+1x30'}
      - {series: 'flotilla_actor_restarts{job="flotilla", instance="1", actor="failover"}', values: '0x20 1x30'}
      - {series: 'flotilla_actor_restarts{job="flotilla", instance="1", actor="gmp-worker-3"}', values: '0+9x50'}
    promql_expr_test:
      - eval_time: 40m
        expr: count by (instance) (ALERTS{alertname="FlotillaProcessRestarts", alertstate="firing"})
        exp_samples: [{labels: '{instance="crashing"}', value: 1}]
      - eval_time: 40m
        expr: count by (actor) (ALERTS{alertname="FlotillaActorRestarts", alertstate="firing"})
        exp_samples: [{labels: '{actor="mesh-peer-2"}', value: 1}]

  - name: certificates and disks, in two steps
    interval: 4m
    input_series:
      - {series: 'flotilla_certificate_warning_days{job="flotilla", instance="1", name="company"}', values: '30x40'}
      - {series: 'flotilla_certificate_warning_days{job="flotilla", instance="2", name="company"}', values: '7x40'}
      - {series: 'flotilla_disk_free_bytes{job="flotilla", instance="1"}', values: '10000000000x40'}
      - {series: 'flotilla_disk_size_bytes{job="flotilla", instance="1"}', values: '100000000000x40'}
      - {series: 'flotilla_disk_free_bytes{job="flotilla", instance="2"}', values: '2000000000x40'}
      - {series: 'flotilla_disk_size_bytes{job="flotilla", instance="2"}', values: '10000000000x40'}
    promql_expr_test:
      - eval_time: 2h
        expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FlotillaCertificateExpires", instance="1", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaCertificateExpires", instance="2", severity="critical"}', value: 1}
          - {labels: '{alertname="FlotillaDiskFilling", instance="1", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaDiskFilling", instance="2", severity="critical"}', value: 1}

  - name: all nodes down at once, and one of two
    interval: 15s
    input_series:
      - {series: 'up{job="flotilla-a", instance="1"}', values: '1x4 0x40'}
      - {series: 'up{job="flotilla-a", instance="2"}', values: '1x4 0x40'}
      - {series: 'flotilla_primary{job="flotilla-a", instance="1"}', values: '1x4 stale'}
      - {series: 'flotilla_ready{job="flotilla-a", instance="1"}', values: '1x4 stale'}
      - {series: 'up{job="flotilla-b", instance="1"}', values: '1x4 0x40'}
      - {series: 'up{job="flotilla-b", instance="2"}', values: '1x44'}
    promql_expr_test:
      - eval_time: 5m
        expr: count by (job, alertname) (ALERTS{severity="critical", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-a", alertname="FlotillaNodeDown"}', value: 1}

  - name: snapshots fail on one node, on all nodes, and once
    interval: 15s
    input_series:
      - {series: 'flotilla_snapshot_failing{job="flotilla-a", instance="1"}', values: '1x80'}
      - {series: 'flotilla_snapshot_failing{job="flotilla-a", instance="2"}', values: '0x80'}
      - {series: 'flotilla_snapshot_failing{job="flotilla-b", instance="1"}', values: '1x80'}
      - {series: 'flotilla_snapshot_failing{job="flotilla-b", instance="2"}', values: '1x80'}
      - {series: 'flotilla_snapshot_failing{job="flotilla-c", instance="1"}', values: '0x78 1 1'}
    promql_expr_test:
      - eval_time: 20m
        expr: count by (job, severity) (ALERTS{alertname="FlotillaSnapshotFailing", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-a", severity="warning"}', value: 1}
          - {labels: '{job="flotilla-b", severity="warning"}', value: 2}
          - {labels: '{job="flotilla-b", severity="critical"}', value: 1}

  - name: one node keeps a diverged log
    interval: 15s
    input_series:
      - {series: 'flotilla_diverged_log{job="flotilla", instance="1"}', values: '1x8'}
      - {series: 'flotilla_diverged_log{job="flotilla", instance="2"}', values: '0x8'}
    promql_expr_test:
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="FlotillaDivergedLog", alertstate="firing"})
        exp_samples:
          - {labels: '{instance="1"}', value: 1}

  - name: memory that fills up, and a peak
    interval: 15s
    input_series:
      - {series: 'flotilla_memory_resident_bytes{job="flotilla-a", instance="1"}', values: '750x80'}
      - {series: 'flotilla_memory_limit_bytes{job="flotilla-a", instance="1"}', values: '1000x80'}
      - {series: 'flotilla_memory_resident_bytes{job="flotilla-a", instance="2"}', values: '500x70 950x9'}
      - {series: 'flotilla_memory_limit_bytes{job="flotilla-a", instance="2"}', values: '1000x80'}
      - {series: 'flotilla_memory_resident_bytes{job="flotilla-a", instance="3"}', values: '500x60 800x19'}
      - {series: 'flotilla_memory_limit_bytes{job="flotilla-a", instance="3"}', values: '1000x80'}
    promql_expr_test:
      - eval_time: 20m
        expr: count by (instance, severity) (ALERTS{alertname="FlotillaMemoryFilling", alertstate="firing"})
        exp_samples:
          - {labels: '{instance="1", severity="warning"}', value: 1}
          - {labels: '{instance="2", severity="critical"}', value: 1}

  - name: a lost zone, a lost witness, and a restart
    interval: 1m
    input_series:
      - {series: 'flotilla_zone_nodes_up{job="flotilla-zone", instance="1", zone="east"}', values: '2x10'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-zone", instance="1", zone="east"}', values: '1x10'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-zone", instance="1", zone="west"}', values: '0x10'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-zone", instance="1", zone="west"}', values: '1x10'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-zone", instance="1", zone="witness 5"}', values: '1x10'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-zone", instance="1", zone="witness 5"}', values: '0x10'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-witness", instance="1", zone="witness 5"}', values: '0x10'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-witness", instance="1", zone="witness 5"}', values: '0x10'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-restart", instance="1", zone="west"}', values: '1x8 0 0'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-restart", instance="1", zone="west"}', values: '1x10'}
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname, job, zone) (ALERTS{alertname=~"Flotilla(Zone|Witness)Lost", alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FlotillaZoneLost", job="flotilla-zone", zone="west"}', value: 1}
          - {labels: '{alertname="FlotillaWitnessLost", job="flotilla-witness", zone="witness 5"}', value: 1}

  - name: a lost zone or witness wakes nobody, but a witness and a node together do
    interval: 4m
    input_series:
      - {series: 'flotilla_members{job="flotilla-zone"}', values: '5x35'}
      - {series: 'flotilla_members_up{job="flotilla-zone"}', values: '3x35'}
      - {series: 'flotilla_zone_nodes{job="flotilla-zone", zone="west"}', values: '2x35'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-zone", zone="west"}', values: '0x35'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-zone", zone="west"}', values: '1x35'}
      - {series: 'flotilla_files_under_replicated{job="flotilla-zone"}', values: '900x35'}
      - {series: 'flotilla_members{job="flotilla-witness"}', values: '3x35'}
      - {series: 'flotilla_members_up{job="flotilla-witness"}', values: '2x35'}
      - {series: 'flotilla_zone_nodes{job="flotilla-witness", zone="witness 3"}', values: '1x35'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-witness", zone="witness 3"}', values: '0x35'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-witness", zone="witness 3"}', values: '0x35'}
      - {series: 'flotilla_files_under_replicated{job="flotilla-witness"}', values: '0x35'}
      - {series: 'flotilla_members{job="flotilla-witness-and-node"}', values: '5x35'}
      - {series: 'flotilla_members_up{job="flotilla-witness-and-node"}', values: '3x35'}
      - {series: 'flotilla_zone_nodes{job="flotilla-witness-and-node", zone="west"}', values: '2x35'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-witness-and-node", zone="west"}', values: '1x35'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-witness-and-node", zone="west"}', values: '1x35'}
      - {series: 'flotilla_zone_nodes{job="flotilla-witness-and-node", zone="witness 5"}', values: '1x35'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-witness-and-node", zone="witness 5"}', values: '0x35'}
      - {series: 'flotilla_zone_stores_files{job="flotilla-witness-and-node", zone="witness 5"}', values: '0x35'}
      - {series: 'flotilla_files_under_replicated{job="flotilla-witness-and-node"}', values: '900x35'}
    promql_expr_test:
      - eval_time: 130m
        expr: count by (alertname, job) (ALERTS{severity="critical", alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FlotillaQuorumMarginLost", job="flotilla-witness-and-node"}', value: 1}
          - {labels: '{alertname="FlotillaFilesUnderReplicated", job="flotilla-witness-and-node"}', value: 1}

  - name: uploads in two zones, in one, and refused
    interval: 1m
    input_series:
      - {series: 'flotilla_upload_zones{job="flotilla-two", instance="1"}', values: '2x5'}
      - {series: 'flotilla_upload_zones{job="flotilla-one", instance="1"}', values: '1x5'}
      - {series: 'flotilla_upload_zones{job="flotilla-refused", instance="1"}', values: '0x5'}
    promql_expr_test:
      - eval_time: 5m
        expr: count by (job, severity) (ALERTS{alertname="FlotillaUploadsLackZone", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-one", severity="warning"}', value: 1}
          - {labels: '{job="flotilla-refused", severity="critical"}', value: 1}

  - name: a loss that is survived, is not, is unknown, and follows from a zone that is down
    interval: 1m
    input_series:
      - {series: 'flotilla_zone_loss_survived{job="flotilla-yes", instance="1", zone="east"}', values: '1+0x40'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-yes", instance="1", zone="west"}', values: '2x40'}
      - {series: 'flotilla_zone_loss_survived{job="flotilla-no", instance="1", zone="east"}', values: '0+0x40'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-no", instance="1", zone="west"}', values: '2x40'}
      - {series: 'flotilla_zone_loss_survived{job="flotilla-unknown", instance="1", zone="east"}', values: '-1+0x40'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-unknown", instance="1", zone="west"}', values: '2x40'}
      - {series: 'flotilla_zone_loss_survived{job="flotilla-down", instance="1", zone="east"}', values: '0+0x40'}
      - {series: 'flotilla_zone_nodes_up{job="flotilla-down", instance="1", zone="west"}', values: '0x40'}
    promql_expr_test:
      - eval_time: 35m
        expr: count by (job, zone) (ALERTS{alertname="FlotillaZoneLossNotSurvived", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-no", zone="east"}', value: 1}
          - {labels: '{job="flotilla-unknown", zone="east"}', value: 1}

  - name: files in one zone while the repair is stuck, has finished, and waits for a zone
    interval: 4m
    input_series:
      - {series: 'flotilla_files_short_of_zones{job="flotilla-stuck", instance="1"}', values: '7x20'}
      - {series: 'flotilla_upload_zones{job="flotilla-stuck", instance="1"}', values: '2x20'}
      - {series: 'flotilla_files_short_of_zones{job="flotilla-repaired", instance="1"}', values: '7x10 0x10'}
      - {series: 'flotilla_upload_zones{job="flotilla-repaired", instance="1"}', values: '2x20'}
      - {series: 'flotilla_files_short_of_zones{job="flotilla-waiting", instance="1"}', values: '7x20'}
      - {series: 'flotilla_upload_zones{job="flotilla-waiting", instance="1"}', values: '1x20'}
    promql_expr_test:
      - eval_time: 70m
        expr: count by (job, severity) (ALERTS{alertname="FlotillaFilesShortOfZones", alertstate="firing"})
        exp_samples:
          - {labels: '{job="flotilla-stuck", severity="warning"}', value: 1}

  - name: a reserve that follows, one that is gone, one with a full disk, a closed site, and two running sites
    interval: 1m
    input_series:
      - {series: 'flotilla_reserve_possible_loss_seconds{job="flotilla-follows", instance="1", node="4"}', values: '2x20'}
      - {series: 'flotilla_reserve_possible_loss_seconds{job="flotilla-gone", instance="1", node="4"}', values: '0+60x20'}
      - {series: 'flotilla_reserve_blocked{job="flotilla-full", instance="1", node="4"}', values: '1x20'}
      - {series: 'flotilla_site_closed{job="flotilla-closed", instance="1"}', values: '1x20'}
      - {series: 'flotilla_rival_nodes{job="flotilla-follows", instance="1"}', values: '0x20'}
      - {series: 'flotilla_rival_nodes{job="flotilla-split", instance="1"}', values: '1x20'}
    promql_expr_test:
      - eval_time: 20m
        expr: count by (alertname, job) (ALERTS{alertname=~"Flotilla(ReserveBehind|SiteClosed|TwoSites)", alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FlotillaReserveBehind", job="flotilla-gone"}', value: 1}
          - {labels: '{alertname="FlotillaReserveBehind", job="flotilla-full"}', value: 1}
          - {labels: '{alertname="FlotillaSiteClosed", job="flotilla-closed"}', value: 1}
          - {labels: '{alertname="FlotillaTwoSites", job="flotilla-split"}', value: 1}
