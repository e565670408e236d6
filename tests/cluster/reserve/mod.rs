//! A main site with a reserve.
//!
//! | file | subject |
//! |---|---|
//! | `following` | the reserve's contents, and its possible loss |
//! | `distance` | a reserve behind a long link |
//! | `hand_over` | closing the main site for a planned switch |
//! | `promotion` | helpers for the next files |
//! | `planned_switch`, `objects` | a switch there and back; files in an object store |
//! | `forced`, `cut_off` | a forced promotion, and an old site that returns or never stopped |
//! | `late_files` | the restore of the late files after a forced promotion |
//! | `notices` | requests that must not stop a site |
//! | `two_sites` | a site that refuses the notice |
//! | `rehearsal` | an isolated copy |

mod cut_off;
mod distance;
mod following;
mod forced;
mod hand_over;
mod late_files;
mod notices;
mod objects;
mod planned_switch;
mod promotion;
mod rehearsal;
mod two_sites;

use anyhow::{Context, Result};
use flotilla_api::{ReserveStatus, ReserveView};
use flotilla_local_cluster::{Place, Role};

use crate::common::Scene;

/// The index of the reserve in [`with_reserve`]. The nodes before it are the main site.
pub(crate) const RESERVE: usize = 2;

/// Starts a main site of two nodes with the partner `alice`, and a reserve that has caught up.
pub(crate) async fn with_reserve(environment: &[(String, String)]) -> Result<Scene> {
    let mut scene = Scene::start_with(2, environment).await?;
    scene.partner("alice", &[]).await?;
    add_reserve(&mut scene).await?;
    Ok(scene)
}

/// Joins a reserve, waits until it has caught up, and returns its index.
pub(crate) async fn add_reserve(scene: &mut Scene) -> Result<usize> {
    let index = scene.cluster.add_in_place(Place::of_role(Role::Reserve)).await?;
    caught_up(scene).await?;
    Ok(index)
}

/// `flotilla reserve status` on one node.
pub(crate) async fn reserve_status(scene: &Scene, index: usize) -> Result<ReserveStatus> {
    Ok(serde_json::from_value(scene.cluster.command(index, &["reserve", "status"]).await?)?)
}

/// Waits until the reserve meets a condition, as one node sees it.
pub(crate) async fn reserve_where(
    scene: &Scene,
    index: usize,
    what: &str,
    condition: impl Fn(&ReserveView) -> bool,
) -> Result<ReserveView> {
    let is_met = |status: &ReserveStatus| status.reserves.last().is_some_and(&condition);
    scene.wait_for(what, index, "reserve status", is_met).await?.reserves.pop().context("there is no reserve")
}

/// Waits until the reserve has everything that the first node has acknowledged.
pub(crate) async fn caught_up(scene: &Scene) -> Result<ReserveView> {
    reserve_where(scene, 0, "the reserve has everything", |reserve| reserve.possible_loss_ms == 0).await
}
