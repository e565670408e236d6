//! Members with disks and wires. At most five are voters; the rest only follow the log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::sim::{DiskFaults, LinkFaults, SimDisk, SimNetwork};
use flotilla_consensus::{Config, Consensus, PeerAddress, Role};
use flotilla_model::{
    AccountName, AdmitMember, Authority, Command, CreateCluster, CreateJoinToken, MemberRole, NodeId, NodeStarted,
    Password, PutAccount, SessionId, Sha256, Step,
};
use tokio::time::sleep;

use crate::model::{Shape, Sync};
use crate::traffic::{Counted, Traffic};

pub(crate) const ACCOUNT: &str = "partner";
pub(crate) const NOW_MS: u64 = 1_700_000_000_000;

pub(crate) struct Cluster {
    /// The first node is the primary.
    pub(crate) nodes: Vec<Consensus>,
    pub(crate) traffic: Arc<Traffic>,
}

fn address(node: NodeId) -> PeerAddress {
    PeerAddress { name: format!("node-{node}"), address: format!("node-{node}:44431") }
}

impl Cluster {
    /// Forms the cluster. The links are slowed down only afterwards.
    pub(crate) async fn form(shape: Shape) -> Self {
        let network = SimNetwork::new();
        let traffic = Arc::<Traffic>::default();
        let mut nodes = Vec::new();
        for number in 1..=shape.members {
            nodes.push(start(NodeId(number), &network, &traffic).await);
        }
        let first = &nodes[0];
        first.initialize(address(NodeId(1))).await.unwrap();
        while first.status().role != Role::Primary {
            sleep(Duration::from_millis(10)).await;
        }
        for number in 2..=shape.members {
            first.add_learner(NodeId(number), address(NodeId(number))).await.unwrap();
        }
        first.change_voters(&(1..=shape.voters()).map(NodeId).collect::<BTreeSet<_>>()).await.unwrap();
        for command in commands(shape.members) {
            first.propose(command).await.unwrap().outcome.unwrap();
        }
        network.set_faults(LinkFaults { delay_min: shape.one_way, delay_max: shape.one_way, losses_per_mille: 0 });
        Self { nodes, traffic }
    }
}

async fn start(node: NodeId, network: &SimNetwork, traffic: &Arc<Traffic>) -> Consensus {
    let disk = SimDisk::new();
    disk.set_faults(DiskFaults { latency_max: Sync::LONGEST, ..DiskFaults::default() });
    let inner = Arc::new(network.transport(node));
    let transport = Counted { inner: Arc::clone(&inner), traffic: Arc::clone(traffic) };
    let mut config = Config::new(node);
    config.rank = node.0 as u32 - 1;
    let consensus = Consensus::start(config, Arc::new(disk), Arc::new(transport)).await.unwrap();
    network.attach(&inner, consensus.clone());
    consensus
}

/// The commands that an upload depends on: members, an account and a route.
fn commands(members: u64) -> Vec<Command> {
    let name = "sizing".to_owned();
    let now_ms = NOW_MS;
    let mut commands = vec![Command::Members(CreateCluster { id: 1, name, parameters: Vec::new(), now_ms })];
    for number in 1..=members {
        let token = (number > 1).then_some(Sha256([number as u8; 32]));
        commands.extend(token.map(|secret_hash| {
            Command::Members(CreateJoinToken {
                secret_hash,
                expires_ms: NOW_MS + 60_000,
                created_by: "sizing".to_owned(),
                now_ms,
                host: None,
            })
        }));
        commands.push(Command::Members(AdmitMember(AdmitMember {
            token,
            name: format!("node-{number}"),
            role: MemberRole::Full,
            mesh_address: format!("node-{number}:44431"),
            admin_url: format!("https://node-{number}:8444"),
            transfer_url: format!("https://node-{number}:8443"),
            authority: Authority {
                fingerprint: format!("ca-{number}"),
                certificate_pem: "certificate".to_owned(),
                node: None,
                added_ms: NOW_MS,
            },
            zone: None,
            now_ms,
        })));
        commands.push(Command::Members(NodeStarted(NodeStarted {
            node: NodeId(number),
            session: SessionId(number),
            version: "0.1.0".to_owned(),
            mesh_address: format!("node-{number}:44431"),
            admin_url: format!("https://node-{number}:8444"),
            transfer_url: format!("https://node-{number}:8443"),
            now_ms,
        })));
    }
    let account = AccountName::parse(ACCOUNT).unwrap();
    commands.push(Command::Partners(PutAccount(PutAccount {
        password: Some(Password::Hash("$argon2id$".to_owned())),
        ..PutAccount::new(account.clone(), now_ms)
    })));
    commands.push(Command::put_file_route(account, vec![Step::CHECKSUM]));
    commands
}
