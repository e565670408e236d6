//! Replays recorded logins and transfers against a changed configuration. See `docs/design/migration.md`.
//!
//! The verdicts come from the functions that decide for real clients, so a rehearsal has no rules of its own to keep up to date.

mod files;
mod logins;
mod reach;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_api::{FindingKind, RecordGap, RehearsalFinding, RehearsalReport, from_ms};
use flotilla_history::{Coverage, Hint, Order, Query};
use flotilla_model::{AccountName, ActivityKind, State, Stream};

use self::logins::LoginRules;
use crate::Admin;
use crate::error::ApiError;
use crate::records::{RecordSearch, Records, stopped};
use crate::server::{Caller, PartnerData, Scope, StaffAction, now_ms};

/// The period that approvers and the editor's review see.
pub const PERIOD_S: u64 = 30 * 86_400;
/// The time after which a rehearsal for a command ends, and says how far it has come.
pub(crate) const PATIENCE: Duration = Duration::from_secs(240);
/// The same for a page, which somebody waits for.
pub const PAGE_PATIENCE: Duration = Duration::from_secs(20);
const FINDINGS_MAX: usize = 1000;
/// Beyond this number of accounts, reading each account's set from the index costs more than it saves.
const HINTED_ACCOUNTS_MAX: usize = 500;

/// How one record would have gone differently.
type Difference = (FindingKind, String);

impl Admin {
    /// Compares `after` with `before`, whose records are replayed.
    pub(crate) async fn rehearse(
        &self,
        caller: &Caller,
        before: Arc<State>,
        after: State,
        period_s: u64,
        patience: Duration,
    ) -> Result<RehearsalReport, ApiError> {
        let since_ms = now_ms().saturating_sub(period_s.saturating_mul(1000));
        let report = self.read_records(before, move |records| rehearse(records, &after, since_ms, patience)).await?;
        // Only findings have the names of files and clients.
        if !report.findings.is_empty() {
            self.authorise(caller, StaffAction::Read(PartnerData::Rehearsal)).await?;
        }
        Ok(report)
    }
}

/// The kind, the account, the further login, and the effect.
type FindingKey = (FindingKind, AccountName, Option<AccountName>, String);

/// The records that went differently in the same way: their number, and the time and the example of the last.
#[derive(Default)]
struct Findings(BTreeMap<FindingKey, (u64, u64, String)>);

impl Findings {
    fn add(
        &mut self,
        account: &AccountName,
        login: Option<&AccountName>,
        difference: Difference,
        at_ms: u64,
        example: impl FnOnce() -> String,
    ) {
        let (kind, effect) = difference;
        let (count, last_ms, last) = self.0.entry((kind, account.clone(), login.cloned(), effect)).or_default();
        if *count == 0 || at_ms > *last_ms {
            (*last_ms, *last) = (at_ms, example());
        }
        *count += 1;
    }

    fn into_report(self, report: &mut RehearsalReport) {
        report.omitted = self.0.len().saturating_sub(FINDINGS_MAX) as u64;
        for ((kind, account, login, effect), (count, last_ms, example)) in self.0.into_iter().take(FINDINGS_MAX) {
            let (account, login) = (account.to_string(), login.map(|login| login.to_string()));
            report.findings.push(RehearsalFinding {
                kind,
                account,
                login,
                effect,
                count,
                last_at: from_ms(last_ms),
                example,
            });
        }
    }
}

/// Blocks. Newer records come first, so a rehearsal that runs out of time lacks only the oldest.
pub fn rehearse(records: Records<'_>, after: &State, since_ms: u64, patience: Duration) -> RehearsalReport {
    let (before, started) = (records.state, Instant::now());
    let sides = [before, after];
    let rules = sides.map(LoginRules::of);
    let accounts = reach::changed_accounts(sides, rules[0].differs_from(&rules[1]));
    let mut report = RehearsalReport {
        since: from_ms(since_ms),
        accounts: accounts.len() as u64,
        not_judged: reach::not_judged(sides, &accounts),
        ..RehearsalReport::default()
    };
    if accounts.is_empty() {
        return report;
    }
    let hint = match accounts.len() {
        ..=HINTED_ACCOUNTS_MAX => Hint::OneOf(accounts.iter().map(|name| Hint::Account(name.to_string())).collect()),
        _ => Hint::Any,
    };
    let query = Query { since_ms: Some(since_ms), hint, ..Query::default() };
    let (mut findings, mut without_algorithms) = (Findings::default(), 0_u64);
    // The records of a removed account with the same name are not this partner's.
    let is_meant = |name: &AccountName, at_ms: u64| {
        accounts.contains(name) && before.partners.accounts().get(name).is_some_and(|row| row.has_published(at_ms))
    };
    let mut gaps = replay(records, Stream::Activity, query.clone(), started + patience / 2, |query, reached_ms| {
        records.history.activity(before, query, |_, row| {
            *reached_ms = Some(row.at_ms);
            if row.failure.is_some() || !row.kind.is_of_account() || !is_meant(&row.account, row.at_ms) {
                return ControlFlow::Continue(());
            }
            if row.kind == ActivityKind::Login {
                report.logins += 1;
                without_algorithms += u64::from(logins::lacks_algorithms(row));
                if let Some(difference) = logins::difference(&rules, row) {
                    findings.add(&row.account, row.login(), difference, row.at_ms, || logins::client_in_words(row));
                }
            } else if let Some(difference) = files::of_action(sides, row).inspect(|_| report.actions += 1).flatten() {
                findings.add(&row.account, row.login(), difference, row.at_ms, || format!("/{}", row.path));
            }
            ControlFlow::Continue(())
        })
    });
    gaps.extend(replay(records, Stream::Transfers, query, started + patience, |query, reached_ms| {
        records.history.transfers(before, query, |row| {
            *reached_ms = Some(row.stored_ms);
            if is_meant(&row.account, row.stored_ms) && files::is_arrival(before, row) {
                report.transfers += 1;
                if let Some(difference) = files::of_transfer(sides, row) {
                    findings
                        .add(&row.account, row.login(), difference, row.stored_ms, || format!("/{}", row.sent_as()));
                }
            }
            ControlFlow::Continue(())
        })
    }));
    if without_algorithms > 0 && rules[0].algorithms != rules[1].algorithms {
        report.not_judged.push(format!("{without_algorithms} logins over SFTP were recorded without their algorithms"));
    }
    gaps.dedup();
    report.gaps = gaps;
    findings.into_report(&mut report);
    report
}

/// Repeats a search, which ends by itself after a few seconds, until it is complete. `search` notes the time of each record.
fn replay(
    records: Records<'_>,
    stream: Stream,
    query: Query,
    deadline: Instant,
    mut search: impl FnMut(&Query, &mut Option<u64>) -> Coverage,
) -> Vec<RecordGap> {
    let (mut part, mut whole, mut reached_ms) = (query.clone(), Coverage::default(), None);
    let is_cut = loop {
        let Coverage { begins_ms, gaps, losses, resume_after } = search(&part, &mut reached_ms);
        whole.begins_ms = whole.begins_ms.or(begins_ms);
        let new_gaps: Vec<_> = gaps.into_iter().filter(|gap| !whole.gaps.contains(gap)).collect();
        let new_losses: Vec<_> = losses.into_iter().filter(|lost| !whole.losses.contains(lost)).collect();
        whole.gaps.extend(new_gaps);
        whole.losses.extend(new_losses);
        part.after = resume_after;
        if resume_after.is_none() || Instant::now() >= deadline {
            break resume_after.is_some();
        }
    };
    let mut gaps = RecordSearch { stream, query, scope: &Scope::All, account: None }.gaps(records, &whole, None);
    gaps.extend(is_cut.then(|| stopped("the rehearsal has run out of time", Order::NewestFirst, reached_ms)));
    gaps
}
