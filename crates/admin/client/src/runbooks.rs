//! The paths of the manual's pages that alerts link to. An alert without a runbook links to the page about its subject.

pub(crate) const ADD_A_NODE: &str = "/manual/how-to/add-a-node.html";
pub(crate) const CERTIFICATE_EXPIRES: &str = "/manual/runbooks/certificate-expires.html";
pub(crate) const CLUSTER_TIME_WRONG: &str = "/manual/runbooks/cluster-time-wrong.html";
pub(crate) const DEAD_LETTERS: &str = "/manual/runbooks/dead-letters.html";
pub(crate) const DIAGNOSTICS: &str = "/manual/how-to/diagnostics.html";
pub(crate) const DISK_FILLING: &str = "/manual/runbooks/disk-filling.html";
pub(crate) const FILES_HELD: &str = "/manual/runbooks/files-held.html";
pub(crate) const FILES_UNDER_REPLICATED: &str = "/manual/runbooks/files-under-replicated.html";
pub(crate) const INTEGRATION_DOWN: &str = "/manual/runbooks/integration-down.html";
pub(crate) const LANE_PAUSED: &str = "/manual/runbooks/lane-paused.html";
pub(crate) const LINK_DOWN: &str = "/manual/runbooks/link-down.html";
pub(crate) const MAINTENANCE: &str = "/manual/how-to/maintenance.html";
pub(crate) const MEMORY_FILLING: &str = "/manual/runbooks/memory-filling.html";
pub(crate) const NODE_DOWN: &str = "/manual/runbooks/node-down.html";
pub(crate) const NO_PRIMARY: &str = "/manual/runbooks/no-primary.html";
pub(crate) const OUTCOME_UNKNOWN: &str = "/manual/runbooks/outcome-unknown.html";
pub(crate) const PUBLIC_CA: &str = "/manual/how-to/public-ca.html";
pub(crate) const QUEUE_FILLING: &str = "/manual/runbooks/queue-filling.html";
pub(crate) const REBALANCING: &str = "/manual/reference/sizing.html#rebalancing";
pub(crate) const REPLICATION_LAG: &str = "/manual/runbooks/replication-lag.html";
pub(crate) const RESERVE_BEHIND: &str = "/manual/runbooks/reserve-behind.html";
pub(crate) const SITE_CLOSED: &str = "/manual/runbooks/site-closed.html";
pub(crate) const SNAPSHOT_FAILING: &str = "/manual/runbooks/snapshot-failing.html";
pub(crate) const STORE_UNUSABLE: &str = "/manual/runbooks/store-unusable.html";
pub(crate) const TEST_A_BACKUP: &str = "/manual/how-to/test-a-backup.html";
pub(crate) const TWO_SITES: &str = "/manual/runbooks/two-sites.html";
