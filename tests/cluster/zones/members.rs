//! Setting, changing and showing the zones of members.

use anyhow::Result;

use super::{EAST, WEST, two_zones};

#[tokio::test]
async fn init_and_join_set_the_zone() -> Result<()> {
    let scene = two_zones().await?;
    let status = scene.status_of(0).await?;
    let zones: Vec<_> = status.nodes.iter().map(|node| node.zone.as_deref()).collect();
    assert_eq!(zones, [Some(EAST), Some(EAST), Some(WEST), Some(WEST), None]);
    Ok(())
}
