//! Calls for the primary, the members, the cluster secret, synchronisation, logs and statistics.

use flotilla_model::NodeId;
use reqwest::Method;

use super::{Client, ClientError};
use flotilla_api::{
    ClockConfirmation, ClockView, Diagnosis, DoctorQuery, Done, ErasureRequest, ErasureView, HandOverAnswer,
    HandOverRequest, History, HistoryQuery, ManagerOperation, ManagerView, OldSite, Page, PrimaryView, RepairRequest,
    Repaired, ReserveStatus, RotationFinish, RotationRequest, SecretExport, SecretView, ServerChanged,
    ServerInvitation, ServerInvited, ServerLog, ServerLogQuery, ServerMove, ServersImport, ServersPlan,
    SiteHandOverRequest, Statistics, StatisticsQuery, SyncStatus, UpgradeView, Verification, ZoneChange, ZoneChanged,
    ZonesView,
};

impl Client {
    pub async fn primary(&self) -> Result<PrimaryView, ClientError> {
        self.get("cluster/primary").await
    }

    /// Hands the primary role to the given node, or to the first node in the `servers` list that has caught up.
    pub async fn hand_over(&self, to: Option<NodeId>) -> Result<HandOverAnswer, ClientError> {
        self.send(Method::POST, "cluster/primary/handover", &HandOverRequest { to }, None).await
    }

    /// The predicted effect of losing each zone now.
    pub async fn zones(&self) -> Result<ZonesView, ClientError> {
        self.get("cluster/zones").await
    }

    pub async fn upgrade(&self) -> Result<UpgradeView, ClientError> {
        self.get("cluster/upgrade").await
    }

    pub async fn finish_upgrade(&self) -> Result<UpgradeView, ClientError> {
        self.send(Method::POST, "cluster/upgrade/finish", &(), None).await
    }

    pub async fn transaction_managers(&self) -> Result<Vec<ManagerView>, ClientError> {
        let page: Page<ManagerView> = self.get("transactionManager").await?;
        Ok(page.items)
    }

    /// Stops the Transaction Manager of one node, or of all.
    pub async fn stop_transaction_manager(&self, node: Option<NodeId>) -> Result<Done, ClientError> {
        self.send(Method::POST, "transactionManager/operations/stop", &ManagerOperation { node }, None).await
    }

    /// Starts the Transaction Manager of one node, or of all.
    pub async fn start_transaction_manager(&self, node: Option<NodeId>) -> Result<Done, ClientError> {
        self.send(Method::POST, "transactionManager/operations/start", &ManagerOperation { node }, None).await
    }

    /// Invites a host to join manually.
    pub async fn invite_server(&self, host: &str, lifetime_s: Option<u64>) -> Result<ServerInvited, ClientError> {
        let invitation = ServerInvitation { host: host.to_owned(), lifetime_s };
        self.send(Method::POST, "servers", &invitation, None).await
    }

    pub async fn move_server(&self, node: NodeId, position: u32) -> Result<Done, ClientError> {
        self.send(Method::PATCH, &format!("servers/{node}"), &ServerMove { position }, None).await
    }

    pub async fn set_server_zone(&self, node: NodeId, change: &ZoneChange) -> Result<ZoneChanged, ClientError> {
        let answer = self.send(Method::PUT, &format!("servers/{node}/zone"), change, None).await;
        answer.map_err(|error| error.of_trial_if(change.dry_run))
    }

    pub async fn remove_server(&self, node: NodeId) -> Result<ServerChanged, ClientError> {
        self.read(self.request(Method::DELETE, &format!("servers/{node}"))).await
    }

    /// Removes a reserve that cannot confirm the cancellation of its hand-over.
    pub async fn remove_unpromoted_reserve(&self, node: NodeId) -> Result<ServerChanged, ClientError> {
        self.read(self.request(Method::DELETE, &format!("servers/{node}?never_promoted=true"))).await
    }

    /// Starts moving the member's data and work to other nodes before its removal. `false` cancels this.
    pub async fn set_server_leaving(&self, node: NodeId, is_leaving: bool) -> Result<ServerChanged, ClientError> {
        let operation = if is_leaving { "leave" } else { "stay" };
        self.send(Method::POST, &format!("servers/{node}/operations/{operation}"), &(), None).await
    }

    pub async fn import_servers(&self, import: &ServersImport) -> Result<ServersPlan, ClientError> {
        self.send(Method::PUT, "servers", import, None).await.map_err(|error| error.of_trial_if(import.dry_run))
    }

    /// Runs diagnostics on one node or on all nodes.
    pub async fn examine(&self, node: Option<NodeId>) -> Result<Diagnosis, ClientError> {
        self.query("doctor", &DoctorQuery { node }).await
    }
}

impl Client {
    pub async fn reserve(&self) -> Result<ReserveStatus, ClientError> {
        self.get("cluster/reserve").await
    }

    pub async fn old_site(&self) -> Result<OldSite, ClientError> {
        self.get("cluster/oldSite").await
    }

    pub async fn end_old_site_notices(&self) -> Result<OldSite, ClientError> {
        self.send(Method::POST, "cluster/oldSite/endNotices", &(), None).await
    }

    /// Closes the site, and returns without waiting for the reserve.
    pub async fn hand_over_site(&self, to: Option<NodeId>) -> Result<ReserveStatus, ClientError> {
        self.send(Method::POST, "cluster/reserve/handover", &SiteHandOverRequest { to }, None).await
    }

    /// Returns without waiting for the reserve's confirmation.
    pub async fn cancel_site_hand_over(&self) -> Result<ReserveStatus, ClientError> {
        self.send(Method::POST, "cluster/reserve/handover/cancel", &(), None).await
    }

    pub async fn erasure(&self) -> Result<ErasureView, ClientError> {
        self.get("cluster/erasure").await
    }

    /// Starts erasing deleted contents, and returns without waiting for the nodes.
    pub async fn erase(&self, request: ErasureRequest) -> Result<ErasureView, ClientError> {
        self.send(Method::POST, "cluster/erasure", &request, None).await
    }

    /// The cluster's time, compared with the nodes' clocks.
    pub async fn clock(&self) -> Result<ClockView, ClientError> {
        self.get("cluster/clock").await
    }

    /// Sets the cluster's time to that of the nodes' clocks.
    pub async fn confirm_clock(&self, request: ClockConfirmation) -> Result<ClockView, ClientError> {
        self.send(Method::POST, "cluster/clock/confirm", &request, None).await
    }

    pub async fn secret(&self) -> Result<SecretView, ClientError> {
        self.get("cluster/secret").await
    }

    pub async fn export_secret(&self) -> Result<SecretExport, ClientError> {
        self.read(self.request(Method::POST, "cluster/secret/export")).await
    }

    pub async fn announce_root_key(&self, change: &flotilla_api::RootKeyChangeRequest) -> Result<Done, ClientError> {
        self.send(Method::POST, "cluster/secret/rootKey", change, None).await
    }

    /// Rotates to the given secret, or to a newly generated one.
    pub async fn rotate_secret(&self, secret: Option<String>) -> Result<Done, ClientError> {
        self.send(Method::POST, "cluster/secret/rotation", &RotationRequest { secret }, None).await
    }

    pub async fn finish_rotation(&self, force: bool) -> Result<Done, ClientError> {
        self.send(Method::POST, "cluster/secret/rotation/finish", &RotationFinish { force }, None).await
    }
}

impl Client {
    pub async fn sync_status(&self) -> Result<SyncStatus, ClientError> {
        self.get("sync").await
    }

    pub async fn verify_sync(&self) -> Result<Verification, ClientError> {
        self.read(self.request(Method::POST, "sync/operations/verify")).await
    }

    pub async fn repair_sync(&self, node: NodeId) -> Result<Repaired, ClientError> {
        self.send(Method::POST, "sync/operations/repair", &RepairRequest { node }, None).await
    }
}

impl Client {
    /// Returns lines newest first. If `after` is set, returns the lines after that position, oldest first.
    pub async fn server_log(&self, query: &ServerLogQuery) -> Result<ServerLog, ClientError> {
        self.query("serverLog", query).await
    }
}

impl Client {
    pub async fn statistics(&self, query: &StatisticsQuery) -> Result<Statistics, ClientError> {
        self.query("statistics", query).await
    }

    /// The performance history of the nodes.
    pub async fn history(&self, query: &HistoryQuery) -> Result<History, ClientError> {
        self.query("statistics/history", query).await
    }
}
