//! The `scan` step. A file is clean only if the scanner has read its last byte. The scanner's settings decide all other cases.

use flotilla_config::ScannerSettings;
use flotilla_model::{FailureText, FileFault, FileSubject, IntegrationName, RunChange};
use flotilla_scanner::{ScanError, Verdict};
use flotilla_settings::Service;
use flotilla_sites::Source;

use super::{Report, StepFailure, StepRun, listed};

/// The size limit for all reasons of a run combined, since a log entry holds at most 512 KiB.
const REASONS_BYTES_MAX: usize = 250_000;
const REASON_BYTES_MAX: usize = 500;

impl StepRun<'_> {
    pub(super) async fn scan(&self, scanner: &str) -> Report {
        let settings = self.scanner_settings(scanner);
        let mut refused = Vec::new();
        let mut unscanned = Vec::new();
        let mut clean = Vec::new();
        let mut fault = None;
        for one in &self.files {
            let blob = one.file.blob;
            // A retry must not release a file from quarantine merely because it could not be scanned.
            let may_pass = !self.state().files.quarantine().contains(&blob);
            match self.verdict(scanner, &one.file).await? {
                Ok(Verdict::Clean { detail }) => clean.push(detail),
                Ok(Verdict::Infected { threat }) => {
                    fault = Some(FileFault::Infected);
                    refused.push((blob, format!("infected: {threat}")));
                }
                Ok(Verdict::NotScanned { reason }) if settings.pass_unscanned && may_pass => {
                    unscanned.push(format!("{} ({reason})", one.file.path))
                }
                Ok(Verdict::NotScanned { reason }) => refused.push((blob, format!("not scanned: {reason}"))),
                Err(reason) if settings.pass_when_down && may_pass && self.is_down(scanner).await => {
                    unscanned.push(format!("{} ({reason})", one.file.path))
                }
                Err(reason) => return Err(self.waiting(format!("waiting for {scanner}: {reason}"))),
            }
        }
        let bytes_max = (REASONS_BYTES_MAX / refused.len().max(1)).min(REASON_BYTES_MAX);
        refused.iter_mut().for_each(|(_, reason)| reason.truncate(reason.floor_char_boundary(bytes_max)));
        let fate = match self.steps.test_store {
            Some(_) => "a real run would put the file in the quarantine",
            None => "the file is in the quarantine",
        };
        let failure = refused.first().map(|(_, reason)| format!("{reason}; {fate}"));
        self.change(RunChange::Scanned { refused }).await?;
        match failure {
            Some(message) => Err(self.failure_of_file(fault, message).await),
            None if unscanned.is_empty() => Ok(format!("clean: {}", listed(clean.iter()))),
            None => Ok(format!("not scanned: {}", listed(unscanned.iter()))),
        }
    }

    fn scanner_settings(&self, scanner: &str) -> ScannerSettings {
        let service =
            IntegrationName::parse(scanner).ok().and_then(|name| Service::of(self.state().integrations.get(&name)?));
        if let Some(Service::Scanner(settings)) = service { settings } else { ScannerSettings::default() }
    }

    /// Scans a file before another account gets it. A refused file stays with its sender: the quarantine would also take the contents from
    /// the sender and from earlier receivers, which have not asked for this scanner.
    pub(super) async fn scan_for_receiver(
        &self,
        scanner: &IntegrationName,
        file: &FileSubject,
    ) -> Result<(), StepFailure> {
        let scanner = scanner.as_str();
        let settings = self.scanner_settings(scanner);
        let finding = match self.verdict(scanner, file).await? {
            Ok(Verdict::Clean { .. }) => return Ok(()),
            Ok(Verdict::Infected { threat }) => format!("infected: {threat}"),
            Ok(Verdict::NotScanned { .. }) if settings.pass_unscanned => return Ok(()),
            Ok(Verdict::NotScanned { reason }) => format!("not scanned: {reason}"),
            Err(_) if settings.pass_when_down && self.is_down(scanner).await => return Ok(()),
            Err(reason) => return Err(self.waiting(format!("waiting for {scanner}: {reason}"))),
        };
        Err(StepFailure::permanent(format!(
            "the receiver's virus scanner has refused {}: {finding}",
            file.path.file_name()
        )))
    }

    /// Whether the scanner is down. If a running scanner fails on a single file, that file must not be let through.
    async fn is_down(&self, name: &str) -> bool {
        match self.steps.services.scanner(name) {
            Ok(scanner) => scanner.probe().await.is_err(),
            Err(_) => true,
        }
    }

    /// The inner error is the reason why the scanner is down.
    async fn verdict(&self, name: &str, file: &FileSubject) -> Result<Result<Verdict, FailureText>, StepFailure> {
        let scanner = match self.steps.services.scanner(name) {
            Ok(scanner) => scanner,
            Err(error) => return Ok(Err(FailureText::of(error))),
        };
        let contents = self.source(file).read_from(0).await.map_err(StepFailure::internal)?;
        match scanner.scan(file.path.file_name(), file.length, contents).await {
            Err(ScanError::Contents(error)) => Err(StepFailure::internal(error)),
            verdict => {
                self.steps.services.note(name, &verdict);
                Ok(verdict.map_err(FailureText::of))
            }
        }
    }
}
