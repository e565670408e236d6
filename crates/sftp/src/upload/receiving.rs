//! The task of an open file: from its first byte to its end.

use std::sync::Arc;

use flotilla_files::StoredBlob;
use flotilla_model::{FilePath, State};
use flotilla_partners::admission::{Copies, SizeLimit, slot_in_turn};
use flotilla_partners::partner::{Beginning, Entry, Mode, Seen};
use flotilla_partners::storage::{IncomingFile, NewFile};
use flotilla_partners::{Direction, Problem, now_ms, pressure};
use futures::stream;

use crate::session::Partner;
use crate::upload::inbox::{End, First, Inbox};

pub(super) struct Receiving {
    pub(super) partner: Arc<Partner>,
    pub(super) path: FilePath,
    pub(super) entry: Entry,
    pub(super) mode: Mode,
    /// The entry that the client found under the name.
    pub(super) former: Seen,
    pub(super) inbox: Inbox,
    pub(super) started_ms: u64,
}

/// Bytes that are synced, and the file that they are meant for.
pub(super) struct Received {
    pub(super) incoming: IncomingFile,
    pub(super) stored: StoredBlob,
}

impl Receiving {
    pub(super) fn new(
        partner: Arc<Partner>,
        path: FilePath,
        entry: Entry,
        mode: Mode,
        former: Seen,
        inbox: Inbox,
    ) -> Self {
        Self { partner, path, entry, mode, former, inbox, started_ms: now_ms() }
    }

    pub(super) async fn run(mut self) {
        let Err(problem) = self.receive().await else { return };
        tracing::info!(account = %self.partner.account, path = %self.path, %problem, "an upload failed");
        let entry = self.entry;
        self.inbox.refuse(&problem, |length| entry.failed(length)).await;
    }

    async fn receive(&mut self) -> Result<(), Problem> {
        let mut beginning = match self.inbox.first().await {
            First::Write(write) => {
                let beginning = Beginning::at(self.mode, &self.former, write.offset);
                let beginning = beginning.inspect_err(|problem| self.inbox.answers.problem(write.id, problem))?;
                // Bytes before their turn, in a new file, wait for those before them.
                let is_ahead = beginning.length() == 0 && !self.mode.is_append;
                self.inbox.begin_at(if is_ahead { 0 } else { write.offset }, beginning.length());
                self.inbox.accept(write)?;
                beginning
            }
            First::Close(id) => {
                self.inbox.end = Some(End::Closed(id));
                match self.unwritten().await? {
                    Some(beginning) => beginning,
                    None => {
                        self.inbox.answers.ok(id);
                        return Ok(());
                    }
                }
            }
            First::Gone => return self.keep_nothing().await,
        };
        loop {
            let received = self.store(&beginning).await?;
            match self.inbox.end {
                Some(End::Closed(id)) => {
                    self.publish(received, &beginning).await?;
                    self.entry.succeeded();
                    self.inbox.answers.ok(id);
                    return Ok(());
                }
                Some(End::Paused) => {
                    self.inbox.end = None;
                    beginning = self.keep(received).await?;
                    match self.inbox.first().await {
                        First::Write(write) => self.inbox.accept(write)?,
                        First::Close(id) => self.inbox.end = Some(End::Closed(id)),
                        First::Gone => return Ok(()),
                    }
                }
                Some(End::Broken) | None => {
                    self.keep(received).await?;
                    self.tell_of_break();
                    return Ok(());
                }
            }
        }
    }

    /// Stores the beginning and what the client writes, until it closes, leaves or pauses.
    async fn store(&mut self, beginning: &Beginning) -> Result<Received, Problem> {
        let partner = Arc::clone(&self.partner);
        let partners = &*partner.shared.partners;
        let state = partners.state();
        pressure::check_upload(&state, &partner.account)?;
        pressure::slow_upload(partners, &partner.account).await;
        let _slot = slot_in_turn(partners, &state, &partner.account).await?;
        let file = self.plan(&state, beginning)?;
        let (sender, target) = (partner.sender(), (&partner.account, &self.path));
        let condition = self.mode.condition();
        let mut incoming = IncomingFile::new(partners, &sender, target, condition, self.started_ms, None);
        let mut before = beginning.open(partners, &state, &partner.account).await?;
        let stored = {
            let account = &partner.account;
            let source = stream::unfold((&mut self.inbox, &mut before), |(inbox, before)| async move {
                let piece = inbox.next(before).await?;
                let bytes = piece.as_ref().map_or(0, |piece| piece.len());
                partners.keep_pace(account, Direction::Upload, bytes).await;
                Some((piece, (inbox, before)))
            });
            partner.receive((&self.path, &self.former, beginning), &file, &mut incoming, source).await
        };
        match stored.map_err(|problem| self.inbox.problem.take().unwrap_or(problem)) {
            Ok(stored) => Ok(Received { incoming, stored }),
            Err(problem) => {
                let result: Result<(), Problem> = Err(problem.clone());
                incoming.span.end_with(&result);
                Err(problem)
            }
        }
    }

    pub(super) fn plan(&self, state: &State, beginning: &Beginning) -> Result<NewFile, Problem> {
        let partners = &*self.partner.shared.partners;
        // The older file goes when this one appears.
        let replaced_bytes = match (&self.former, beginning) {
            (_, Beginning::OfPart(part, _)) | (Seen::Part(part), _) => part.parts_bytes(),
            (Seen::File(file), _) => file.length,
            _ => 0,
        };
        let size_limit = SizeLimit::check(partners, state, (&self.partner.account, &self.path), None, replaced_bytes)?;
        Ok(NewFile { length: None, sha256: None, size_limit, copies: Copies::plan(state, partners.node)? })
    }
}
