//! The reconciliation of a period, limited to what its reader may know. `docs/reference/reconciliation.md` describes the report.

mod deliveries;
mod disclosure;
mod questions;
mod selection;

use flotilla_model::reconciliation::{Reconciler, Reconciliation, ReconciliationScope};
use flotilla_model::recovery;
use flotilla_reports::{
    EquationView, PeriodError, ReconciliationQuery, ReconciliationReport, ReconciliationVerdict, ReportForm,
};

use self::disclosure::Disclosure;
use crate::statement::time;
use crate::{Reader, Records, Signer, SigningError};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReconcileError {
    #[error(transparent)]
    Period(#[from] PeriodError),
    #[error("a report is for an account or for a group: omit one of them")]
    AccountAndGroup,
    #[error("there is no {field} {name:?}: check the name, or omit it to see all")]
    Unknown { field: &'static str, name: String },
    #[error("the report is limited to a unit, which has none of these accounts: omit the account or the group")]
    OutsideUnit,
    #[error("a partner's report covers its own account: omit account, group and destination")]
    NotForPartners,
    #[error("a partner's report covers at most 31 days: choose a shorter period")]
    TooLong,
    #[error("deliveries are listed for one destination: add destination")]
    NoDestination,
    #[error(
        "a comparison covers at most 100,000 deliveries and 60 MiB: choose a shorter period, an account or a group"
    )]
    TooManyFiles,
}

impl ReconcileError {
    fn unknown(field: &'static str, name: &str) -> Self {
        Self::Unknown { field, name: name.chars().take(100).collect() }
    }

    pub fn field(&self) -> &'static str {
        match self {
            Self::Period(error) => error.field(),
            Self::Unknown { field, .. } => field,
            Self::AccountAndGroup | Self::OutsideUnit | Self::NotForPartners => "account",
            Self::TooLong | Self::TooManyFiles => "since",
            Self::NoDestination => "destination",
        }
    }
}

impl Records<'_> {
    /// Reads all records of the period, which can block for a minute or more.
    pub fn reconcile(
        self,
        query: &ReconciliationQuery,
        reader: &Reader,
        now_ms: u64,
    ) -> Result<ReconciliationReport, ReconcileError> {
        let state = self.state;
        // A period that ends now includes the last command, also if another node's clock has dated it.
        let now_ms = now_ms.max(state.clock_ms().saturating_add(1));
        let period = query.period(time(now_ms))?;
        let scope = selection::scope(state, query, &period, reader)?;
        let mut disclosure = Disclosure::new(state, reader);
        let found = match reader {
            Reader::Administrator => self.history.reconcile(state, &scope, now_ms),
            Reader::Delegate(_) | Reader::Partner(_) => self.reconcile_admitted(&scope, &mut disclosure, now_ms),
        };
        if let Some(destination) = &scope.destination {
            // A misspelt name must neither balance nor be signed.
            let has_files = found.destinations.contains_key(destination) && disclosure.may_name(destination);
            if !has_files && !selection::is_configured(state, reader, destination) {
                return Err(ReconcileError::unknown("destination", &destination.to_string()));
            }
        }
        let shown = found
            .exceptions
            .iter()
            .filter_map(|one| if reader.is_staff() { Some(one.clone()) } else { one.for_sender() });
        let mut exceptions: Vec<_> = shown.map(|one| disclosure.exception(&one)).collect();
        let total = if reader.is_staff() {
            EquationView { holds: found.total.holds(), ..disclosure.equation(&found.reported_total()) }
        } else {
            exceptions.dedup_by(|one, other| one.transfer == other.transfer && one.kind == other.kind);
            disclosure.equation(&found.by_file)
        };
        let members = scope.accounts.iter().filter(|_| reader.is_staff() && query.account.is_none());
        Ok(ReconciliationReport {
            format: ReconciliationReport::FORMAT.to_owned(),
            cluster_name: state.cluster().name.clone(),
            cluster_id: format!("{:032x}", recovery::lineage(state)),
            issued_at: time(now_ms),
            issued_to: reader.title(),
            period,
            account: match reader {
                Reader::Partner(login) => Some(state.partners.account_of(login).to_string()),
                Reader::Administrator | Reader::Delegate(_) => query.account.clone(),
            },
            group: query.group.clone(),
            destination: scope.destination.as_ref().map(ToString::to_string),
            accounts: members.flatten().map(|(name, _)| name.to_string()).collect(),
            verdict: verdict(&found),
            files: disclosure.tally(&found.files),
            total,
            destinations: disclosure.destinations(&found.destinations),
            exceptions,
            omitted_exceptions: found.omitted_exceptions,
            gaps: found.gaps.iter().map(|one| disclosure.gap(one)).collect(),
        })
    }

    fn reconcile_admitted(
        self,
        scope: &ReconciliationScope,
        disclosure: &mut Disclosure<'_>,
        now_ms: u64,
    ) -> Reconciliation {
        let mut reconciler = Reconciler::new(scope.clone());
        let gaps = self.history.transfers_of_period(self.state, scope, now_ms, |row| {
            if disclosure.admit(row) {
                reconciler.add(row);
            }
        });
        for gap in gaps {
            reconciler.add_gap(gap);
        }
        reconciler.finish()
    }
}

/// The contents of a report's file. Only the signed form opens the key.
pub fn report_file(
    report: &ReconciliationReport,
    form: ReportForm,
    signer: impl FnOnce() -> Result<Signer, SigningError>,
) -> Result<Vec<u8>, SigningError> {
    let content = report.rendered(form)?;
    if form == ReportForm::Signed { signer()?.enclose(&content) } else { Ok(content) }
}

fn verdict(found: &Reconciliation) -> ReconciliationVerdict {
    if !found.balances() {
        ReconciliationVerdict::Unbalanced
    } else if found.has_repetitions() {
        ReconciliationVerdict::Repeated
    } else if found.has_open() || found.has_unknown_outcomes() {
        ReconciliationVerdict::Open
    } else {
        ReconciliationVerdict::Closed
    }
}
