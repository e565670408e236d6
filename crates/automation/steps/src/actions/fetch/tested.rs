//! `fetch` in a test on a copy: the listing and the choice of a real run, without any download.

use flotilla_routes::{FetchStep, Naming, TestedStepOutcome};
use flotilla_sites::SiteUse;

use super::super::{StepFailure, StepRun, Tested};
use super::risks::FetchRisks;
use super::tally::Tally;

impl StepRun<'_> {
    pub(in crate::actions) async fn test_fetch(
        &self,
        step: &FetchStep,
        naming: Naming<'_>,
    ) -> Result<Tested, StepFailure> {
        let fetching = self.prepare_fetch(step, naming).await?;
        if let Some(tested) = self.test_of_closed_site(&step.site) {
            return Ok(tested);
        }
        let (session, listing) = fetching.first_listing().await?;
        let mut detail = format!("logged in to {} and listed the folder; nothing was fetched or removed", step.site);
        if !session.has_stored_files() {
            if step.deletes || step.move_to.is_some() {
                return Err(StepFailure::permanent(
                    "an API cannot move or delete a file; remove `deletes` and `move_to`",
                ));
            }
            detail += &self.check_use(&step.site, &session, SiteUse::Fetch(fetching.folder.clone())).await?;
        }
        self.answer_of(&step.site, Box::pin(session.check_reading()).await).await?;
        if step.deletes || step.move_to.is_some() {
            detail += &self.check_use(&step.site, &session, SiteUse::Remove(fetching.folder.clone())).await?;
        }
        if fetching.move_to.is_some() {
            detail += &self.check_use(&step.site, &session, SiteUse::MoveTo(fetching.move_to.clone())).await?;
        }
        // The first listing has already judged a failure, such as a missing folder.
        if session.is_ftp_tree() && listing.files.is_empty() {
            let usage = SiteUse::Fetch(fetching.folder.clone());
            if let Ok(Some(untested)) = Box::pin(session.check_use(&usage)).await {
                detail = format!("{detail}; {untested}");
            }
        }
        if session.settings().data_sets && listing.files.is_empty() {
            detail += "; no data set was found: check `folder`, because z/OS also lists a misspelt prefix as empty";
        }
        let risks = FetchRisks {
            hides_writers: session.hides_writers(),
            relies_on_times: session.may_be_mailbox()
                && !session.settings().ignore_times
                && (step.skip_second_read || !self.state().parameters.asks_when_in_doubt()),
            may_end_early: session.settings().skip_size || session.settings().ignore_times,
            may_enter_links: step.recursive && (session.is_ftp_tree() || session.hides_links()),
            has_neighbours: fetching.known.sources.neighbours.iter().any(|place| !place.is_paused),
            passes_on: self.work.event.route.passes_on(),
        };
        let mut tally = Tally::default();
        let (mut chosen, _) = fetching.choose(listing, &mut tally).await?;
        if let Some(failure) = tally.failure() {
            return Err(StepFailure::permanent(failure));
        }
        chosen.retain(|one| fetching.known.stored(&one.file).is_none());
        if step.required && chosen.is_empty() {
            return Err(StepFailure::permanent(format!("{} has no new file{}", step.site, tally.remarks())));
        }
        for one in &chosen {
            fetching.target(&one.file)?;
            tokio::task::consume_budget().await;
        }
        Ok(Tested { remark: risks.in_words(step), ..Tested::new(TestedStepOutcome::LoggedIn, detail) })
    }
}
