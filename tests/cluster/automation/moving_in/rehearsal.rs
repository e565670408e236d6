//! The rehearsal of a change predicts what the partners then experience.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use flotilla_api::{FindingKind, Page, RehearsalReport, TransferView};

use super::partners::{Client, Partner};
use super::{Move, RETURNING, SERVICE};

impl Move {
    /// Retires the only ciphers that JSch has, and narrows the route for payments to one format.
    pub(super) async fn rehearse_and_compare(&self) -> Result<()> {
        let file = self.traffic.folder.path().join("change.toml");
        let inbox = self.traffic.home(SERVICE.0).join("in");
        let change = format!(
            r#"version = 1
            [parameters]
            "Sftp.disabledAlgorithms" = "aes128-ctr aes192-ctr aes256-ctr"
            [shared_routes.payments]
            groups = ["old-server"]
            steps = [{{ type = "when", folder = "in", names = ["*.csv"] }}, {{ type = "send", site = "old", folder = {inbox:?} }}, {{ type = "delete" }}]
            "#
        );
        std::fs::write(&file, change)?;
        let answer = self.scene.run(&format!("apply {} --rehearse 30d", file.display())).await?;
        let report: RehearsalReport = serde_json::from_value(answer["rehearsal"].clone())?;
        let predicted = |kind| -> BTreeSet<String> {
            report.findings.iter().filter(|found| found.kind == kind).map(|found| found.account.clone()).collect()
        };
        let locked_out = predicted(FindingKind::LockedOut);
        let unrouted = predicted(FindingKind::NoRoute);
        ensure!(report.findings.len() == locked_out.len() + unrouted.len(), "{report:#?}");
        let accounts = self.accounts().await?;
        let accounts_of = |is_meant: &dyn Fn(&Partner) -> bool| -> BTreeSet<String> {
            self.traffic.partners.iter().filter(|one| is_meant(one)).map(|one| accounts[&one.id].clone()).collect()
        };
        let has_moved = |partner: &Partner| self.wave(RETURNING).all(|other| other.id != partner.id);
        assert_eq!(locked_out, accounts_of(&|partner| partner.client == Client::Jsch));
        assert_eq!(unrouted, accounts_of(&|partner| partner.format == "xml" && has_moved(partner)));

        let applied = self.scene.run(&format!("apply {}", file.display())).await?;
        ensure!(applied.to_string().contains("payments"), "the rehearsal has changed something: {applied}");
        self.scene.converged().await?;
        let failures = self.traffic.round(true).await?;
        assert_eq!(accounts_of(&|partner| failures.contains_key(&partner.name)), locked_out, "{failures:?}");
        let left = self.scene.run("transfer list --state no-route --contains pay- --limit 1000").await?;
        let left: Page<TransferView> = serde_json::from_value(left)?;
        let left: BTreeSet<String> = left.items.into_iter().map(|row| row.account.to_string()).collect();
        assert_eq!(left, &unrouted - &locked_out);
        Ok(())
    }
}
