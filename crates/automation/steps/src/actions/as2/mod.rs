//! A `send` step whose site is an AS2 partner. `docs/design/as2-sending.md` gives the reasons.
//!
//! Each file becomes a stored message (`sealing`), which is logged as in doubt and then posted (`posting`). A receipt ends the doubt.

mod posting;
mod sealing;

use std::collections::BTreeSet;
use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_integrations::As2Partner;
use flotilla_model::{
    As2Change, As2Dispatch, As2DispatchId, As2Next, As2Result, DELIVERIES_MAX, FilePath, IntegrationName, RunChange,
    State,
};
use flotilla_routes::{SendStep, TestedFile, TestedStepOutcome};
use flotilla_settings::Service;

use self::posting::Poster;
use super::{Report, StepFailure, StepRun, Tested, listed};

/// The shortest wait for a receipt, in case the log's time is behind this node's.
const WAIT_MS_MIN: u64 = 1000;

/// One attempt at the step.
struct As2Sending<'a> {
    run: &'a StepRun<'a>,
    site: &'a str,
    /// The name in the message for each of the run's files.
    names: &'a [FilePath],
}

impl StepRun<'_> {
    /// Also true while an earlier attempt's message is in doubt, even if the step now names an ordinary site.
    pub(super) fn sends_as2(&self, step: &SendStep) -> bool {
        let state = self.state();
        let event = self.work.event.id;
        let deliveries = state.runs.deliveries(event, self.index);
        let mut in_doubt = deliveries.in_doubt();
        flotilla_routes::is_as2_partner(&state, &step.site)
            || in_doubt.any(|position| state.as2.open_dispatch(event, self.index, position).is_some())
    }

    pub(super) async fn send_as2(&self, step: &SendStep, names: Vec<FilePath>) -> Report {
        let sending = As2Sending { run: self, site: &step.site, names: &names };
        let mut report = Box::pin(sending.send_all()).await;
        if report.is_ok() {
            Box::pin(self.note_side_files(&step.site, &names, &[])).await;
        }
        if let Err(StepFailure::Failed { message, .. } | StepFailure::OutcomeUnknown { message }) = &mut report {
            *message += &self.describe_deliveries(&step.site, &names);
        }
        report
    }

    /// Checks the partner's settings, without contacting it: AS2 has no request that delivers nothing.
    pub(super) async fn test_as2(&self, step: &SendStep, names: &[FilePath]) -> Result<Tested, StepFailure> {
        let partner = self.as2_partner(&step.site).await?;
        self.check_revocations(&partner)?;
        Poster::new(self, Arc::clone(&partner))?;
        let (_, protection) = self.start_message(&partner, As2DispatchId::default(), "test").await?;
        let at_site = self.files.iter().zip(names).map(|(one, name)| TestedFile {
            account: None,
            path: name.to_string(),
            size_bytes: one.file.length,
        });
        let detail = format!("a real run would send {} to {} over AS2, {protection}", listed(names.iter()), step.site);
        Ok(Tested { at_site: Some(at_site.collect()), ..Tested::new(TestedStepOutcome::NotRun, detail) })
    }

    /// After a change of the settings, keys and certificates are parsed again.
    async fn as2_partner(&self, name: &str) -> Result<Arc<As2Partner>, StepFailure> {
        let services = Arc::clone(&self.steps.services);
        let name = name.to_owned();
        self.steps.cpu.run(move || services.as2_partner(&name)).await.map_err(StepFailure::permanent)
    }

    fn check_revocations(&self, partner: &As2Partner) -> Result<(), StepFailure> {
        let Some(reason) = partner.revocation(&self.state()) else { return Ok(()) };
        Err(StepFailure::permanent(format!("cannot send to {}: {reason}", partner.name)))
    }

    async fn change_as2(&self, id: As2DispatchId, change: As2Change) -> Result<(), StepFailure> {
        self.change(RunChange::As2 { id, change: Box::new(change) }).await
    }
}

/// A number that changes with the settings of the partner and of its identities. 0 if there is no such partner.
fn settings_version(state: &State, partner: &str) -> u64 {
    let row = |name: &str| IntegrationName::parse(name).ok().and_then(|name| state.integrations.get(&name));
    let Some(own) = row(partner) else { return 0 };
    let identities = match Service::of(own) {
        Some(Service::As2Partner(settings)) => settings.identities,
        _ => Vec::new(),
    };
    identities.iter().filter_map(|name| row(name)).map(|identity| identity.version).fold(own.version, u64::max)
}

impl As2Sending<'_> {
    async fn send_all(&self) -> Report {
        let mut poster = None;
        for position in 0..self.names.len() as u32 {
            let repeated = match self.next(position) {
                As2Next::Nothing | As2Next::Wait { .. } => continue,
                As2Next::AskOperator(_) | As2Next::Fail(_) => break,
                As2Next::Seal if self.in_doubt().len() >= DELIVERIES_MAX => break,
                As2Next::Seal => None,
                As2Next::Repeat(id) => Some(id),
            };
            self.run.stop_if_closed(self.site).await?;
            let poster = match &mut poster {
                Some(poster) => poster,
                none => {
                    // Only a message has to wait. A receipt that has arrived completes the step even during a pause.
                    self.run.wait_for_site(self.site).await?;
                    none.insert(Poster::new(self.run, self.run.as2_partner(self.site).await?)?)
                }
            };
            let sent = Box::pin(self.send_one(poster, position, repeated)).await;
            match self.next(position) {
                // An asynchronous receipt counts even if the request has failed.
                As2Next::Nothing => {}
                As2Next::AskOperator(_) | As2Next::Fail(_) => break,
                _ => sent?,
            }
            self.run.progress.advanced();
        }
        self.conclude()
    }

    async fn send_one(
        &self,
        poster: &Poster<'_>,
        position: u32,
        repeated: Option<As2DispatchId>,
    ) -> Result<(), StepFailure> {
        self.run.check_revocations(&poster.partner)?;
        let Some(id) = repeated else {
            let id = self.run.seal(&poster.partner, position, &self.names[position as usize]).await?;
            return poster.post(id, position, false).await;
        };
        let state = self.run.state();
        if let Some(row) = state.as2.dispatch(id).filter(|row| row.sealed.partner != poster.partner.name) {
            let cause = format!("message {} was sent to {} instead", row.sealed.message_id, row.sealed.partner);
            return Err(self.unknown(position, &cause));
        }
        // A message does not record its certificates, and a revoked one may have been removed since it was sealed.
        let version = settings_version(&state, self.site);
        if let Some(row) = state.as2.dispatch(id).filter(|row| row.sealed.settings_version != version)
            && state.trust.revocations().values().any(|one| one.revoked_ms >= self.run.work.event.created_ms)
        {
            let cause =
                format!("message {} may use a revoked certificate, so it is not repeated", row.sealed.message_id);
            return Err(self.unknown(position, &cause));
        }
        drop(state);
        let was_in_doubt = self.in_doubt().contains(&position);
        if was_in_doubt && poster.reason_to_ask().is_some() {
            return poster.hold(id, "an earlier attempt ended without the partner's answer").await;
        }
        self.run.change_as2(id, As2Change::Repeating).await?;
        poster.post(id, position, was_in_doubt).await
    }

    fn in_doubt(&self) -> Vec<u32> {
        self.run.deliveries().in_doubt().collect()
    }

    fn next(&self, position: u32) -> As2Next {
        let state = self.run.state();
        let event = self.run.work.event.id;
        let step = self.run.index;
        let message = state.as2.open_dispatch(event, step, position);
        let is_current = message.is_some_and(|(_, As2Dispatch { sealed, .. })| {
            sealed.partner.as_str() == self.site
                && sealed.name == self.names[position as usize]
                && sealed.settings_version == settings_version(&state, self.site)
        });
        As2Next::decide(state.runs.deliveries(event, step).state_of(position), message, is_current, now_ms())
    }

    fn unknown(&self, position: u32, cause: &str) -> StepFailure {
        let name = &self.names[position as usize];
        StepFailure::OutcomeUnknown {
            message: format!("the delivery of {name} to {} has an unknown outcome: {cause}", self.site),
        }
    }

    /// Decides how the attempt ends. A failure is reported only after all awaited receipts have arrived.
    fn conclude(&self) -> Report {
        let mut failure = None;
        let mut is_unfinished = false;
        let mut awaited = Vec::new();
        for position in 0..self.names.len() as u32 {
            let name = &self.names[position as usize];
            match self.next(position) {
                As2Next::Nothing => {}
                As2Next::Wait { until_ms } => awaited.push((until_ms, name)),
                // An operator's answer is about the first file in doubt.
                As2Next::AskOperator(cause) if awaited.is_empty() => return Err(self.unknown(position, &cause)),
                As2Next::AskOperator(_) => {}
                As2Next::Fail(cause) => {
                    failure.get_or_insert_with(|| format!("{name} was not delivered to {}: {cause}", self.site));
                }
                As2Next::Seal | As2Next::Repeat(_) => is_unfinished = true,
            }
        }
        if let Some(until_ms) = awaited.iter().map(|(until_ms, _)| *until_ms).min() {
            let names = listed(awaited.iter().map(|(_, name)| name));
            let message = format!("{} of {} for {names}", As2Next::WAITING, self.site);
            return Err(StepFailure::Waiting { message, delay_ms: until_ms.saturating_sub(now_ms()).max(WAIT_MS_MIN) });
        }
        match failure {
            Some(message) => Err(StepFailure::permanent(message)),
            // Receipts have made room for further messages.
            None if is_unfinished => {
                Err(StepFailure::Waiting { message: format!("sending to {}", self.site), delay_ms: 0 })
            }
            None => Ok(format!("sent {} to {}: {}", self.run.delivered_paths(self.names), self.site, self.proof())),
        }
    }

    /// Describes the last delivered message, and names the warnings of all others.
    fn proof(&self) -> String {
        let state = self.run.state();
        let own = (self.run.work.event.id, self.run.index);
        let transfers: BTreeSet<_> = self.run.files.iter().map(|one| one.file.transfer).collect();
        let rows = transfers.into_iter().flat_map(|transfer| state.as2.dispatches(transfer)).map(|(_, row)| row);
        let rows = rows.filter(|row| (row.delivery.event(), row.delivery.step()) == own);
        let mut delivered: Vec<_> =
            rows.filter(|row| row.answer.as_ref().is_some_and(|answer| answer.result.is_delivered())).collect();
        let repeated: Vec<_> = delivered.iter().filter(|row| row.is_repeated).map(|row| &row.sealed.name).collect();
        let Some(last) = delivered.pop() else { return "over AS2, without a stored receipt".to_owned() };
        let result = last.result_in_words().unwrap_or_default();
        let mut proof = format!("AS2 message {}, {}; {result}", last.sealed.message_id, last.sealed.protection);
        if !repeated.is_empty() {
            proof += &format!("; sent more than once with the same Message-ID: {}", listed(repeated.iter()));
        }
        let warning = |row: &As2Dispatch| match &row.answer.as_ref()?.result {
            As2Result::Confirmed { warning: Some(text) } => Some(format!("{} ({text:.100})", row.sealed.name)),
            _ => None,
        };
        let warnings: Vec<_> = delivered.into_iter().filter_map(warning).collect();
        if warnings.is_empty() { proof } else { format!("{proof}; warnings for {}", listed(warnings.iter())) }
    }
}
