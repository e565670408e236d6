//! A round: several files are downloaded at the same time, and then stored in their order.
//!
//! A file that fails beside others is tried again alone, at its place in the order. So a server that limits open files only costs time.

use std::collections::VecDeque;

use flotilla_sites::{Presence, RemoteFile, Session, SiteError};
use futures::future::join_all;

use super::super::StepFailure;
use super::Fetching;
use super::choice::Chosen;
use super::one_file::{After, Downloaded, Setback, Taken};
use super::tally::Tally;

/// The result of a download that ran ahead of the file's turn.
enum Ahead<'c> {
    Read(Box<Downloaded<'c>>),
    Failed(Setback),
    Untried,
}

impl Fetching<'_> {
    /// Returns the files that the cluster now has. The tally has the reason for each other file.
    pub(super) async fn take_round<'c>(
        &self,
        session: &Session,
        round: &'c [Chosen],
        tally: &mut Tally,
    ) -> Result<Vec<(&'c Chosen, Taken)>, StepFailure> {
        let ahead = if round.len() > 1 { self.read_ahead(session, round, tally).await? } else { vec![Ahead::Untried] };
        let mut waiting: VecDeque<_> = round.iter().zip(ahead).collect();
        let taken = self.take_in_order(session, &mut waiting, tally).await;
        // The attempt has ended early, and the next one cannot read a file that the site has dropped.
        let mut dropped = Vec::new();
        for (_, ahead) in waiting {
            if let Ahead::Read(download) = ahead
                && matches!(download.after, After::Gone)
                && download.is_fresh()
            {
                dropped.push(*download);
            }
        }
        // If this fails too, the log still lists the downloads, so the next attempt names the files.
        let _ = self.record(session, &dropped, tally).await;
        taken
    }

    async fn read_ahead<'c>(
        &self,
        session: &Session,
        round: &'c [Chosen],
        tally: &mut Tally,
    ) -> Result<Vec<Ahead<'c>>, StepFailure> {
        let presences = join_all(round.iter().map(|one| session.presence(&one.file))).await;
        let mut downloads = Vec::new();
        for (one, presence) in round.iter().zip(presences) {
            let start = match presence {
                Ok(Presence::Unchanged(seen)) => self.target(&one.file).ok().map(|path| (seen, path)),
                Ok(Presence::Changed | Presence::Gone) => None,
                Err(error) if error.concerns_site() => return self.run.answer_of(&self.step.site, Err(error)).await,
                Err(_) => {
                    self.pace.lock().narrow();
                    None
                }
            };
            if start.is_some() {
                self.begin_download(&one.file, tally);
            }
            downloads.push(async move {
                let Some((seen, path)) = start else { return Ahead::Untried };
                match self.download(session, &one.file, seen, path).await {
                    Ok(download) => Ahead::Read(Box::new(download)),
                    Err(cause) => Ahead::Failed(cause),
                }
            });
        }
        self.note_downloads(tally).await?;
        Ok(join_all(downloads).await)
    }

    /// After an error, `waiting` holds the files whose turn has not come.
    async fn take_in_order<'c>(
        &self,
        session: &Session,
        waiting: &mut VecDeque<(&'c Chosen, Ahead<'c>)>,
        tally: &mut Tally,
    ) -> Result<Vec<(&'c Chosen, Taken)>, StepFailure> {
        let mut taken = Vec::new();
        while !waiting.is_empty() {
            let (chosen, ready) = leading_downloads(waiting);
            let outcomes = self.record(session, &ready, tally).await?;
            for (one, outcome) in chosen.into_iter().zip(outcomes) {
                let outcome = match outcome {
                    Ok(stored) => Ok(stored),
                    Err(failure) => self.explain(session, &one.file, failure.into(), tally).await.map(|()| None),
                };
                let stored = self.counted(one, outcome, tally).await?;
                taken.extend(stored);
            }
            if let Some((one, ahead)) = waiting.pop_front() {
                let outcome = self.take_alone(session, &one.file, ahead, tally).await;
                let stored = self.counted(one, outcome, tally).await?;
                taken.extend(stored);
            }
        }
        Ok(taken)
    }

    async fn take_alone(
        &self,
        session: &Session,
        file: &RemoteFile,
        ahead: Ahead<'_>,
        tally: &mut Tally,
    ) -> Result<Option<Taken>, Setback> {
        let cause = match ahead {
            Ahead::Untried => return self.take(session, file, tally).await,
            Ahead::Read(_) => SiteError::Interrupted("the other files of its round took too long".into()).into(),
            Ahead::Failed(cause) => cause,
        };
        match self.explain(session, file, cause, tally).await {
            Ok(()) => return Ok(None),
            Err(Setback::Site(_)) => {}
            Err(other) => return Err(other),
        }
        let taken = self.take(session, file, tally).await?;
        if taken.is_some() {
            self.pace.lock().narrow();
        }
        Ok(taken)
    }

    async fn counted<'c>(
        &self,
        one: &'c Chosen,
        outcome: Result<Option<Taken>, Setback>,
        tally: &mut Tally,
    ) -> Result<Option<(&'c Chosen, Taken)>, StepFailure> {
        match outcome {
            Ok(taken) => Ok(taken.map(|taken| (one, taken))),
            Err(setback) => self.count(setback, &one.file.path, "", tally).await.map(|()| None),
        }
    }
}

/// Takes the files at the front that can be stored now.
fn leading_downloads<'c>(waiting: &mut VecDeque<(&'c Chosen, Ahead<'c>)>) -> (Vec<&'c Chosen>, Vec<Downloaded<'c>>) {
    let mut chosen = Vec::new();
    let mut ready = Vec::new();
    while let Some(next) = waiting.pop_front() {
        match next {
            (one, Ahead::Read(download)) if download.is_fresh() => {
                chosen.push(one);
                ready.push(*download);
            }
            other => {
                waiting.push_front(other);
                break;
            }
        }
    }
    (chosen, ready)
}
