//! Monitors the company's directories and identity providers. Every node checks that they respond, and the primary also checks which users
//! still have access.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_config::parameters::Parameters;
use flotilla_consensus::Consensus;
use flotilla_ldap::Directories;
use flotilla_model::NodeId;
use flotilla_oidc::SignOns;

/// Each probe requires a login at every server.
const PROBE_EVERY: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A request aligns its own users, so the pass over all users waits for a pause in a provider's changes, but for no more looks than this.
const POSTPONED_LOOKS_MAX: u32 = 10;

/// Never returns.
pub(crate) async fn keep(directories: Arc<Directories>, sign_ons: Arc<SignOns>, consensus: Consensus, node: NodeId) {
    let mut probed: Option<Instant> = None;
    let mut compared: Option<Instant> = None;
    let mut aligned: Option<(u64, u64)> = None;
    let mut last_sent = None;
    let mut postponed_looks = 0;
    let is_due = |last: Option<Instant>, every: Duration| last.is_none_or(|at| at.elapsed() >= every);
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let state = consensus.view().state.clone();
        if state.integrations.is_empty()
            || state.is_isolated()
            || state.members.is_handed_over()
            || state.members.is_reserve(node)
        {
            probed = None;
            compared = None;
            continue;
        }
        if is_due(probed, PROBE_EVERY) {
            tokio::join!(directories.probe(), sign_ons.probe());
            probed = Some(Instant::now());
        }
        let every = Parameters(|name: &str| state.parameters.effective(name, Some(node)).map(|row| row.value.clone()));
        if consensus.status().leader != Some(node) {
            // A new primary rechecks the users promptly, because a check may have been due on the previous primary.
            compared = None;
            continue;
        }
        let is_refresh_due = is_due(compared, every.directories_refresh());
        let sent = state.integrations.provisioning().digest();
        let is_sending = last_sent.replace(sent) != Some(sent);
        let settings = state.integrations.digest();
        let provisioned = Some((sent, settings));
        // A changed mapping may withdraw access, and only this pass applies it.
        let is_urgent = is_refresh_due || aligned.is_none_or(|(_, applied)| applied != settings);
        if is_sending && !is_urgent && postponed_looks < POSTPONED_LOOKS_MAX {
            postponed_looks += 1;
        } else if is_refresh_due || aligned != provisioned {
            postponed_looks = 0;
            let started = Instant::now();
            sign_ons.align_provisioned().await;
            aligned = provisioned;
            // While a provider sends thousands of users, the passes over all of them take a tenth of the time.
            tokio::time::sleep(PROBE_EVERY.min(started.elapsed() * 9)).await;
        }
        if is_refresh_due {
            directories.refresh_all().await;
            compared = Some(Instant::now());
        }
    }
}
