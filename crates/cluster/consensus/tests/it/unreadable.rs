//! A command that cannot be decoded never enters the log.

use flotilla_consensus::ProposeError;
use flotilla_model::{
    AccountName, Command, EncodedCommand, KindName, NewEvent, NodeId, Origin, Payload, PublishEvents,
};
use flotilla_replicated_log::{ProposalError, ReplicatedLog};

use crate::harness::{Cluster, set, value};

/// Decoding rejects oversized data, but the constructor leaves that check to its caller.
fn unreadable() -> Command {
    let event = NewEvent::new(KindName::parse("order").unwrap(), Payload::new(&vec![0; Payload::MAX_LENGTH + 1]));
    let account = AccountName::parse("alice").unwrap();
    PublishEvents { account, node: NodeId(1), events: vec![event], now_ms: 1 }.into()
}

#[tokio::test(start_paused = true)]
async fn both_primary_and_follower_reject_an_unreadable_command() {
    let cluster = Cluster::formed(|_| ()).await;
    let nested = Command::Attributed {
        origin: Origin { who: "ada".to_owned(), remote: String::new() },
        credential: "password".to_owned(),
        command: EncodedCommand::new(&unreadable()),
        now_ms: 1,
    };
    for node in [cluster.node(1), cluster.node(2)] {
        for command in [unreadable(), nested.clone()] {
            let last = cluster.node(1).status().last_log_index;
            let (refused, beside) = tokio::join!(node.propose(command), node.propose(set("beside", 1)));
            assert_eq!(refused, Err(ProposeError::Unreadable));
            assert!(!ProposeError::Unreadable.is_safe_to_retry());
            assert_eq!(Some(beside.unwrap().index - 1), last);
            cluster.wait_converged().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_port_rejects_an_unreadable_command_and_applies_the_others() {
    let cluster = Cluster::formed(|_| ()).await;
    let log: &dyn ReplicatedLog = cluster.node(2);
    assert!(matches!(log.propose(unreadable()).await, Err(ProposalError::Rejected(_))));
    let applied = log.propose_many(&[set("before", 1), unreadable(), set("after", 2)]).await.unwrap();
    assert_eq!(applied.answers.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false, true]);
    cluster.wait_converged().await;
    assert_eq!(value(cluster.node(3), "after").as_deref(), Some("2"));
}
