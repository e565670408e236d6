//! The zones of nodes in the console.

use flotilla_model::NodeId;
use reqwest::StatusCode;

use crate::forms::{Console, value};
use crate::scenes::upgraded;

#[actix_web::test]
async fn a_change_of_zone_with_warnings_is_reviewed_first() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let zone_of = |node| harness.log.state().members.zone_of(NodeId(node)).map(ToString::to_string);
    let set = async |node: &str, zone: &str, is_reviewed: &str| {
        root.send("/console/cluster/zone", &[("node", node), ("zone", zone), ("is_reviewed", is_reviewed)]).await
    };
    assert!(!root.read("/console/cluster/live").await.contains("Zone"));

    let review = set("1", "east", "false").await.text().await.unwrap();
    assert!(review.contains("node 2 has no zone"), "{review}");
    assert_eq!((zone_of(1), value(&review, "zone")), (None, "east".to_owned()));
    set("1", "east", "true").await;
    set("2", " west ", "false").await;
    assert_eq!([zone_of(1), zone_of(2)], [Some("east".to_owned()), Some("west".to_owned())]);
    assert!(root.read("/console/cluster/live").await.contains("<td>west</td>"));
    assert!(root.read("/console/cluster/nodes/2").await.contains("<dt>Zone</dt><dd>west</dd>"));

    let review = set("2", "", "false").await.text().await.unwrap();
    assert!(review.contains("switches the zone rules off"), "{review}");
    assert!(set("2", "West", "true").await.status().is_client_error());
    let operator = Console::of(&harness, "operator").await;
    let refused = operator.send("/console/cluster/zone", &[("node", "2"), ("zone", "east")]).await;
    assert_eq!((refused.status(), zone_of(2)), (StatusCode::FORBIDDEN, Some("west".to_owned())));
    harness.stop().await;
}

#[actix_web::test]
async fn the_command_for_a_new_node_includes_its_zone() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let invite = async |zone: &str| {
        root.send("/console/cluster/add/by-hand", &[("host", "ft4.example.org"), ("hours", "1"), ("zone", zone)]).await
    };
    assert!(invite("east; reboot").await.status().is_client_error());
    assert!(invite("east").await.text().await.unwrap().contains(" --zone east<"));
    assert!(!invite("").await.text().await.unwrap().contains("--zone"));
    harness.stop().await;
}
