//! Event data that this node cannot open. Tests with real nodes cover the data that it can open.

use flotilla_files::{Keyring, new_data_key};
use flotilla_model::{ChangeEncryption, Command, KindName, NewEvent, NodeId, Payload, PublishEvents, Release};
use flotilla_pki::{ClusterSecret, SecretHandle, SecretSet};

use crate::events::client::Follower;
use crate::log::name;
use crate::rig::{problem, rig};

#[tokio::test(flavor = "multi_thread")]
async fn data_that_cannot_be_opened_is_an_error_and_is_not_skipped() {
    let rig = rig().await;
    rig.log.apply(rig.log.state().use_formats(Release::newest(), "test", 1));
    // The gateway's own keyring is empty.
    let secrets = SecretHandle::new(SecretSet::new(ClusterSecret::generate().unwrap()));
    rig.log.apply(Command::Encryption(ChangeEncryption {
        change: new_data_key(1, &secrets.current()).unwrap(),
        now_ms: 1,
    }));
    let state = rig.log.state();
    let key = Keyring::new(secrets, move || state.clone()).get(1).unwrap();
    let events = vec![NewEvent::new(KindName::parse("order").unwrap(), Payload::encrypt(&key, b"7").unwrap())];
    rig.log.publish("ann", "order", 1);
    rig.log.apply(Command::Queue(PublishEvents { account: name("ann"), node: NodeId(2), events, now_ms: 1 }));
    rig.log.publish("ann", "order", 1);

    let answer = problem(rig.ask("GET", "/events/2").send().await.unwrap(), 500, "internal").await;
    assert!(answer.to_string().contains("data key 1"), "{answer}");
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    assert_eq!(follower.id().await, 1);
    let last = follower.next().await.unwrap();
    assert_eq!((&*last.event, last.id), ("error", None));
    assert!(follower.next().await.is_none());
}
