//! Work that the cluster starts on its own. Most of it runs on the primary, and each command is safe even if two nodes briefly both act as the
//! primary.
//!
//! | file | subject |
//! |---|---|
//! | `scheduler`, `deadlines` | schedules and expected files |
//! | `feed` | the tracking feed |
//! | `segments` | the segments of the history, and the erasure of records |
//! | `sites` | the events that wait for sites, and reports of outages |
//! | `object_store` | contents in object stores |
//! | `primary_work` | the fence around the feed and the object stores |
//! | `workers` | the node that works on each blob |
//! | `encryption` | data keys, and the conversion of stored contents |
//! | `approval_mail` | mail about requests for approval |
//! | `audit_log` | the audit log's signature and retention |
//! | `reviews` | warnings and reminders of what expires; unused logins |

mod approval_mail;
mod audit_log;
mod deadlines;
mod encryption;
mod feed;
mod object_store;
mod primary_work;
mod reviews;
mod scheduler;
mod segments;
mod sites;
mod workers;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use encryption::ConversionFailure;
use flotilla_actors::ports::ReplicatedLog;
use flotilla_consensus::Consensus;
use flotilla_files::Files;
use flotilla_integrations::Services;
use flotilla_model::NodeId;
use flotilla_pki::SecretHandle;
use flotilla_supervised_tasks::Loops;
pub(crate) use object_store::{ObjectReader, object_path};
use tokio::task::JoinHandle;

use crate::metrics::ScheduleMetrics;

const LOOK_EVERY: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Automation {
    pub(crate) node: NodeId,
    pub(crate) dir: crate::data_dir::DataDir,
    pub(crate) consensus: Consensus,
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) files: Files,
    pub(crate) passes: crate::passes::Passes,
    pub(crate) running_copies: crate::reserve::RunningFetches,
    pub(crate) services: Arc<Services>,
    pub(crate) secrets: SecretHandle,
    pub(crate) conversion_failure: ConversionFailure,
    pub(crate) schedule_metrics: ScheduleMetrics,
    /// Takes the state, the node's admin URL and the time. The admin server has the words for a request.
    pub(crate) due_approval_mails: fn(&flotilla_model::State, &str, u64) -> Vec<flotilla_model::Command>,
}

impl Automation {
    /// The loops run until the node stops.
    pub(crate) fn start(self, loops: &Loops) -> [JoinHandle<()>; 14] {
        let schedules = self.clone();
        let feed = self.clone();
        let objects = self.clone();
        let deadlines = self.clone();
        let keys = self.clone();
        let conversion = self.clone();
        let events = self.clone();
        let sites = self.clone();
        let approvals = self.clone();
        let reviews = self.clone();
        let audit_log = self.clone();
        let segments = self.clone();
        let deletions = self.clone();
        [
            tokio::spawn(loops.keep("audit-log", move || audit_log.clone().keep_audit_log())),
            tokio::spawn(loops.keep("approval-mail", move || approvals.clone().mail_about_requests())),
            tokio::spawn(loops.keep("schedules", move || schedules.clone().fire_schedules())),
            tokio::spawn(loops.keep("deadlines", move || deadlines.clone().judge_deadlines())),
            tokio::spawn(loops.keep("site-outages", move || sites.clone().watch_sites())),
            tokio::spawn(loops.keep("reviews", move || reviews.clone().review())),
            tokio::spawn(loops.keep("tracking", move || feed.clone().send_feed())),
            tokio::spawn(loops.keep("segments", move || segments.clone().keep_history())),
            tokio::spawn(loops.keep("object-stores", move || objects.clone().move_contents())),
            tokio::spawn(loops.keep("object-deletions", move || deletions.clone().delete_objects())),
            tokio::spawn(loops.keep("data-keys", move || keys.clone().retire_keys())),
            tokio::spawn(loops.keep("encryption", move || conversion.clone().convert_contents())),
            tokio::spawn(loops.keep("event-encryption", move || events.clone().convert_events())),
            tokio::spawn(loops.keep("services", move || self.clone().probe_services())),
        ]
    }

    /// False on a site that is closed for a hand-over, because the primary's work is then left to the next site.
    fn is_primary(&self) -> bool {
        self.consensus.status().leader == Some(self.node) && !self.consensus.view().state.members.is_handed_over()
    }

    /// The clients refuse to connect from an isolated cluster anyway. The loops pause so that they do not report failures.
    fn is_isolated(&self) -> bool {
        self.log.view().state.is_isolated()
    }

    async fn probe_services(self) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            // A reserve uses no service, and often cannot reach any.
            if !self.is_isolated() && !self.consensus.view().state.members.is_reserve(self.node) {
                self.services.probe().await;
            }
        }
    }
}
