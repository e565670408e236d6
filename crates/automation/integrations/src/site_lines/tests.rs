//! Runs lines against the real state, with a worker that follows [`SiteAvailability::access_of`].

use flotilla_model::*;

use crate::{SiteAccess, SiteAvailability, current_wait, outage_reports, plan_lines};

/// A Friday, at midnight in UTC.
const START_MS: u64 = 20_000 * 86_400_000;
const MINUTE_MS: u64 = 60_000;
const NODE: NodeId = NodeId(1);
const SESSION: SessionId = SessionId(1);

fn site() -> IntegrationName {
    IntegrationName::parse("bank").unwrap()
}

fn account(name: &str) -> AccountName {
    AccountName::parse(name).unwrap()
}

#[derive(Default)]
struct Bench {
    state: State,
    now_ms: u64,
    is_down: bool,
    connections: usize,
    commands: usize,
    delivered: Vec<u64>,
    running_max: usize,
    reports: Vec<String>,
}

impl Bench {
    fn new(settings: &str) -> Self {
        let mut bench = Self { now_ms: START_MS, ..Self::default() };
        let now_ms = START_MS;
        bench.apply(CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms });
        bench.apply(bench.state.use_formats(Release::newest(), "test", now_ms));
        bench.apply(Command::Tick { now_ms });
        let mesh_address = "node1:44431".to_owned();
        let url = "https://node1:8444".to_owned();
        bench.apply(AdmitMember(AdmitMember {
            token: None,
            name: "node1".to_owned(),
            role: MemberRole::Full,
            mesh_address: mesh_address.clone(),
            admin_url: url.clone(),
            transfer_url: url.clone(),
            authority: Authority {
                fingerprint: "ca".to_owned(),
                certificate_pem: "PEM".to_owned(),
                node: None,
                added_ms: now_ms,
            },
            zone: None,
            now_ms,
        }));
        let version = "1.2.3".to_owned();
        let admin_url = url.clone();
        let transfer_url = url;
        bench.apply(NodeStarted(NodeStarted {
            node: NODE,
            session: SESSION,
            version,
            mesh_address,
            admin_url,
            transfer_url,
            now_ms,
        }));
        bench.put_site(settings);
        for name in ["ann", "bob"] {
            let password = Some(Password::Hash("x".to_owned()));
            bench.apply(PutAccount(PutAccount { password, ..PutAccount::new(account(name), now_ms) }));
            for kind in ["work", "site.down", "site.up"] {
                let kind = KindPattern::parse(kind).unwrap();
                let steps = vec![Step::Log { message: "x".to_owned() }];
                let account = account(name);
                bench.apply(PutKindRoute { account, kind, steps, lane: None, priority: None, expected_version: None });
            }
        }
        bench
    }

    fn apply(&mut self, command: impl Into<Command>) -> Outcome {
        let command = command.into();
        self.state.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"))
    }

    fn put_site(&mut self, settings: &str) {
        let kind = Integration::SITE.to_owned();
        let settings = format!(r#"{{"site":{{{settings}}}}}"#);
        let integration = Integration { kind, settings, ..Integration::default() };
        self.apply(PutIntegration { name: site(), integration, expected_version: None, now_ms: self.now_ms });
    }

    fn pause(&mut self, reason: Option<&str>) {
        let reason = reason.map(str::to_owned);
        let by = "ops".to_owned();
        self.apply(PauseSite { name: site(), reason, by, now_ms: self.now_ms });
    }

    fn publish(&mut self, name: &str, count: usize) {
        for _ in 0..count {
            let events = vec![NewEvent::new(KindName::parse("work").unwrap(), Payload::new(b"{}"))];
            self.apply(PublishEvents { account: account(name), node: NODE, events, now_ms: self.now_ms });
        }
    }

    fn connect(&mut self) -> bool {
        self.connections += 1;
        let down = SiteNews::Outage(OutageNews::Down { reason: "refused".to_owned() });
        let news = if self.is_down { down } else { SiteNews::Answered };
        let version = self.state.integrations.get(&site()).map_or(0, |row| row.version);
        self.apply(NoteSite { name: site(), version, node: NODE, news, now_ms: self.now_ms });
        !self.is_down
    }

    fn run(&mut self, event: EventId, attempt: u32) -> WorkEnd {
        let name = site();
        let now_ms = self.now_ms;
        let row = self.state.queue.events().get(&event).unwrap().clone();
        if row.kind.name() != "work" {
            self.reports.push(format!("{} {}", row.kind.name(), row.account));
            return WorkEnd::Done;
        }
        let access = SiteAvailability::of(&self.state, &name, now_ms).access_of(&row, 0, now_ms);
        let (change, end) = match access {
            SiteAccess::Open | SiteAccess::Probe if self.connect() => {
                self.delivered.push(event.0);
                return WorkEnd::Done;
            }
            SiteAccess::GiveUp { outage, reason } => {
                (SiteChange::GiveUp { outage }, WorkEnd::Failed { reason, retryable: false })
            }
            _ => (SiteChange::Wait, WorkEnd::Waiting { reason: "waits".to_owned(), delay_ms: 86_400_000 }),
        };
        let change = RunChange::AtSite { site: name, change };
        self.apply(ChangeRun(ChangeRun { event, attempt, node: NODE, session: SESSION, step: 0, change, now_ms }));
        end
    }

    /// One look of the primary, and the work that follows from it. Returns whether there was any.
    fn turn(&mut self) -> bool {
        let now_ms = self.now_ms;
        let mut commands: Vec<_> = outage_reports(&self.state, NODE, now_ms).flat_map(|one| one.commands).collect();
        commands.extend(plan_lines(&self.state, NODE, now_ms).commands);
        self.commands += commands.len();
        for command in commands {
            self.apply(command);
        }
        self.running_max = self.running_max.max(self.state.queue.released_for(&site()).count());
        let claim = Claim { node: NODE, session: SESSION, count: 1000, steal_after_ms: 0, now_ms };
        let Outcome::Claimed { leases, .. } = self.apply(claim) else { panic!("no claim") };
        for (event, attempt) in leases.iter().copied() {
            let end = self.run(event, attempt);
            let results = vec![WorkResult { event, attempt, worker: WorkerId(1), steps: Vec::new(), end }];
            self.apply(Complete { node: NODE, session: SESSION, results, now_ms });
        }
        !leases.is_empty()
    }

    fn pass(&mut self, minutes: u64) {
        for _ in 0..minutes * 6 {
            while self.turn() {}
            self.now_ms += MINUTE_MS / 6;
            self.apply(Command::Tick { now_ms: self.now_ms });
        }
        self.state.check_invariants().unwrap();
    }

    fn summary(&self) -> String {
        SiteAvailability::of(&self.state, &site(), self.now_ms).summary()
    }

    fn dead(&self) -> Vec<EventId> {
        let events = self.state.queue.events().values();
        events.filter(|event| matches!(event.state, EventState::Dead { .. })).map(|event| event.id).collect()
    }
}

#[test]
fn a_thousand_events_wait_behind_one_probe_and_leave_in_order() {
    let mut bench = Bench::new(r#""retry_for":"12h""#);
    bench.is_down = true;
    bench.publish("ann", 1000);
    bench.pass(60);
    assert!((55..100).contains(&bench.connections), "{}", bench.connections);
    assert!(bench.commands < 100, "{}", bench.commands);
    assert_eq!(bench.summary(), "down since 2024-10-04 00:00 UTC, 1000 runs wait: refused");
    assert!(bench.state.queue.events().values().all(|event| event.failures == 0));

    bench.is_down = false;
    bench.pass(2);
    assert_eq!(bench.delivered, (1..=1000).collect::<Vec<_>>());
    assert_eq!(bench.running_max, super::RUNNING_MAX);
    bench.reports.sort();
    assert_eq!(bench.reports, ["site.down ann", "site.down bob", "site.up ann", "site.up bob"]);
}

#[test]
fn each_event_fails_after_its_own_time_and_a_retry_starts_it_again() {
    let mut bench = Bench::new(r#""retry_for":"10m""#);
    bench.is_down = true;
    bench.publish("ann", 40);
    bench.pass(5);
    bench.publish("ann", 1);
    bench.pass(7);
    assert_eq!(bench.dead().len(), 40);
    let EventState::Dead { reason, .. } = &bench.state.queue.events().first().unwrap().state else { panic!("alive") };
    assert_eq!(reason, "bank has been down since 2024-10-04 00:00 UTC, and `retry_for=10m` is over: refused");

    bench.apply(ChangeEvents {
        events: bench.dead(),
        action: EventAction::Retry { steps: None },
        now_ms: bench.now_ms,
    });
    let before = bench.connections;
    bench.pass(1);
    assert!(bench.dead().is_empty() && bench.connections <= before + 2);
    bench.is_down = false;
    bench.pass(2);
    assert!(bench.delivered.len() == 41 && bench.delivered.is_sorted());
}

#[test]
fn a_pause_survives_new_settings_and_restarts_the_retry_time() {
    let mut bench = Bench::new(r#""retry_for":"10m""#);
    bench.is_down = true;
    bench.publish("ann", 3);
    bench.pass(5);
    bench.pause(Some("moving"));
    bench.put_site(r#""retry_for":"9m""#);
    let before = bench.connections;
    bench.pass(30);
    assert_eq!(bench.connections, before);
    assert_eq!(
        current_wait(&bench.state, bench.state.queue.events().first().unwrap(), bench.now_ms).unwrap(),
        "log: waiting since 2024-10-04 00:00 UTC for bank, paused by ops since 2024-10-04 00:05 UTC: moving"
    );
    bench.pause(None);
    bench.pass(8);
    assert!(bench.dead().is_empty());
    bench.pass(3);
    assert_eq!(bench.dead().len(), 3);
}

#[test]
fn events_wait_for_the_end_of_a_window_and_later_ones_do_not_overtake() {
    let mut bench = Bench::new(r#""maintenance":["Fri 01:00-02:10"],"time_zone":"Europe/Berlin""#);
    bench.publish("ann", 50);
    bench.pass(10);
    assert_eq!(bench.connections, 0);
    bench.publish("ann", 1);
    bench.pass(1);
    assert_eq!(bench.delivered, (1..=51).collect::<Vec<_>>());
    assert!(bench.reports.is_empty());
}

#[test]
fn in_order_releases_one_event_of_each_account() {
    let mut bench = Bench::new(r#""in_order":true"#);
    bench.pause(Some("x"));
    bench.publish("ann", 5);
    bench.publish("bob", 5);
    bench.pass(1);
    bench.pause(None);
    bench.pass(1);
    assert_eq!((bench.delivered.len(), bench.running_max), (10, 2));
}

#[test]
fn a_paused_lane_blocks_neither_the_probe_nor_the_line() {
    let mut bench = Bench::new(r#""retry_for":"1h""#);
    bench.is_down = true;
    bench.publish("ann", 30);
    bench.publish("bob", 2);
    bench.pass(1);
    let lane = LaneName::of(&account("ann"));
    bench.apply(SetLane { lane, weight: None, is_paused: Some(true), now_ms: bench.now_ms });
    bench.is_down = false;
    bench.pass(1);
    assert_eq!(bench.delivered, [31, 32]);
}

#[test]
fn the_line_of_a_removed_site_is_released() {
    let mut bench = Bench::new("");
    bench.pause(Some("x"));
    bench.publish("ann", 2);
    bench.pass(1);
    bench.apply(RemoveIntegration { name: site(), expected_version: None });
    bench.pass(1);
    assert!(bench.state.queue.events().is_empty());
}

#[test]
fn a_short_outage_is_not_reported() {
    let mut bench = Bench::new(r#""retry_for":"1h""#);
    bench.is_down = true;
    bench.publish("ann", 2);
    bench.turn();
    bench.is_down = false;
    bench.pass(2);
    assert_eq!((bench.delivered.len(), bench.reports.len(), bench.summary()), (2, 0, String::new()));
}

#[test]
fn events_that_write_the_same_name_leave_one_after_the_other() {
    let mut bench = Bench::new("");
    let settings = r#"{"type":"send","site":"bank","name":"rates.csv","replaces":true}"#.to_owned();
    let kind = KindPattern::parse("work").unwrap();
    let steps = vec![Step::Action { kind: ActionKind::Send, settings }];
    bench.apply(PutKindRoute {
        account: account("ann"),
        kind,
        steps,
        lane: None,
        priority: None,
        expected_version: None,
    });
    bench.pause(Some("x"));
    bench.publish("ann", 5);
    bench.pass(1);
    bench.pause(None);
    bench.pass(1);
    assert_eq!((bench.delivered, bench.running_max), (vec![1, 2, 3, 4, 5], 1));
}

#[test]
fn a_cause_that_needs_an_operator_is_reported_once_more() {
    let mut bench = Bench::new(r#""retry_for":"1h""#);
    bench.is_down = true;
    bench.publish("ann", 2);
    bench.pass(2);
    assert_eq!(bench.reports.len(), 2);
    let version = bench.state.integrations.get(&site()).unwrap().version;
    for _ in 0..2 {
        let news = SiteNews::Outage(OutageNews::Refused { reason: "another host key".to_owned() });
        bench.apply(NoteSite { name: site(), version, node: NODE, news, now_ms: bench.now_ms });
        bench.pass(1);
        assert_eq!(bench.reports.len(), 4);
    }
}

#[test]
fn a_site_with_a_window_is_closed_while_the_time_is_in_doubt() {
    let mut bench = Bench::new(r#""maintenance":["Mon 01:00-02:10"],"time_zone":"Europe/Berlin""#);
    bench.apply(Command::SetClockDoubt { doubt: Some(flotilla_model::ClockDoubt::Behind), now_ms: bench.now_ms });
    bench.publish("ann", 1);
    bench.pass(1);
    assert_eq!(bench.connections, 0);
    bench.apply(Command::SetClockDoubt { doubt: None, now_ms: bench.now_ms });
    bench.pass(1);
    assert_eq!(bench.delivered, [1]);
}
