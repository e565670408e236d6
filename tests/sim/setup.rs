//! Forms the cluster before any faults are injected.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{
    AccountName, AdmitMember, Authority, Command, CreateCluster, CreateJoinToken, KindPattern, LaneName, MemberRole,
    NodeId, Password, PutAccount, PutKindRoute, Release, SetMemberZone, Sha256, Step, ZoneName, parameter_names,
};
use tokio::time::{Instant, sleep};

use crate::members;
use crate::oracles::ACCOUNT;
use crate::world::{World, address};

/// The node that forms the cluster.
const FOUNDER: NodeId = NodeId(1);

/// Waits in simulated time until the predicate is true.
pub(crate) async fn wait_until(limit: Duration, predicate: impl Fn() -> bool) -> bool {
    let end = Instant::now() + limit;
    while !predicate() {
        if Instant::now() >= end {
            return false;
        }
        sleep(Duration::from_millis(5)).await;
    }
    true
}

/// `EventQueue.leaseTimeout`.
pub(crate) const LEASE_TIMEOUT_MS: u64 = 20_000;

/// The first node forms a cluster and adds the others to the state. Their actors do the rest.
pub(crate) async fn form_cluster(world: &Arc<World>) {
    for node in world.layout.nodes() {
        world.start_node(node).await;
    }
    let first = world.running()[&FOUNDER].consensus.clone();
    first.initialize(address(FOUNDER)).await.unwrap();
    assert!(wait_until(Duration::from_secs(5), || world.primary() == Some(FOUNDER)).await);
    for command in commands(world) {
        first.propose(command).await.unwrap().outcome.unwrap();
    }
    world.check("the first members", members::settle(world, &world.layout.nodes(), Duration::from_secs(10)).await);
}

fn commands(world: &World) -> Vec<Command> {
    let now_ms = world.now_ms();
    let parameters = [
        // Small enough that the data of most events is evicted from memory.
        (parameter_names::MEMORY_BYTES, 100),
        (parameter_names::LEASE_TIMEOUT, LEASE_TIMEOUT_MS / 1000),
        (parameter_names::RETRY_DELAY, 1),
        (parameter_names::INTERNAL_RETRY_DELAY, 1),
        (parameter_names::MAX_RETRY_DELAY, 1),
        // Never abandon an event, because all work must be done at the end.
        (parameter_names::MAX_RETRY_COUNT, 1_000),
        (parameter_names::POISON_LIMIT, 1_000),
    ];
    let mut parameters: Vec<_> = parameters.map(|(name, value)| (name.to_owned(), value.to_string())).into();
    parameters.push((parameter_names::FORMATS.to_owned(), Release::newest().to_string()));
    if world.layout.refuses_one_zone {
        parameters.push((parameter_names::ZONE_LOSS.to_owned(), "refuse".to_owned()));
    }
    let mut commands =
        vec![Command::Members(CreateCluster { id: 1, name: "simulation".to_owned(), parameters, now_ms })];
    for node in world.layout.nodes() {
        let token = (node != FOUNDER).then_some(Sha256([node.0 as u8; 32]));
        commands.extend(token.map(|secret_hash| {
            Command::Members(CreateJoinToken {
                secret_hash,
                expires_ms: now_ms + 60_000,
                created_by: "simulation".to_owned(),
                now_ms,
                host: None,
            })
        }));
        let role = if world.layout.is_witness(node) { MemberRole::Witness } else { MemberRole::Full };
        commands.push(admit(node, role, token, now_ms));
        let zone = world.layout.zone_of(node).filter(|_| world.layout.sets_zones);
        let zone = zone.map(|zone| ZoneName::parse(&zone.to_string()).unwrap());
        commands.extend(zone.map(|zone| Command::Members(SetMemberZone { node, zone: Some(zone), now_ms })));
    }
    let partner = AccountName::parse(ACCOUNT).unwrap();
    commands.push(Command::Partners(PutAccount(PutAccount {
        password: Some(Password::Hash("$argon2id$".to_owned())),
        ..PutAccount::new(partner.clone(), now_ms)
    })));
    let once = Step::Command {
        program: "pay".to_owned(),
        arguments: Vec::new(),
        timeout_ms: 60_000,
        idempotent: false,
        returns_files: false,
    };
    let steps = vec![Step::CHECKSUM, once];
    commands.push(Command::put_file_route(partner.clone(), steps.clone()));
    for (kind, steps) in [("simulation.event", vec![Step::CHECKSUM]), ("simulation.payment", steps)] {
        commands.push(Command::Routes(PutKindRoute {
            account: partner.clone(),
            kind: KindPattern::parse(kind).unwrap(),
            steps,
            lane: Some(LaneName::parse("simulation").unwrap()),
            priority: None,
            expected_version: None,
        }));
    }
    commands
}

fn admit(node: NodeId, role: MemberRole, token: Option<Sha256>, now_ms: u64) -> Command {
    Command::Members(AdmitMember(AdmitMember {
        token,
        name: format!("node-{node}"),
        role,
        mesh_address: format!("node-{node}:44431"),
        admin_url: format!("https://node-{node}:8444"),
        transfer_url: format!("https://node-{node}:8443"),
        authority: Authority {
            fingerprint: format!("ca-{node}"),
            certificate_pem: "certificate".to_owned(),
            node: None,
            added_ms: now_ms,
        },
        zone: None,
        now_ms,
    }))
}
