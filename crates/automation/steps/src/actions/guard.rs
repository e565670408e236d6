//! The `guard` step.

use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_model::guards::{ExactComparison, ExactSearch, Lookalikes};
use flotilla_model::{EventRecord, FileSubject, GuardCheck, Rejection, RunChange, Sha256, State, TransferId, guards};
use flotilla_routes::{GuardStep, Placeholders, SendWait, guard_check, spare_companions, wait_before_guard};
use flotilla_sites::Source;
use futures::StreamExt;
use ring::digest::{Context, SHA256};

use super::{Report, StepFailure, StepRun, listed};

/// Hashing this much costs less than a change of threads.
const INLINE_BYTES_MAX: u64 = 16 << 10;
/// The comparisons of one attempt, while other workers add similar files.
const COMPARISONS_MAX: usize = 8;
/// The longer files that one truncated copy is paired with. This keeps the command small.
const PAIRS_MAX: usize = 8;
/// The pairs of lookalikes that one command can clear. Further ones stay twins.
const DISTINCT_MAX: usize = 250;

/// The first [`guards::HEAD_BYTES`] of the run's files, by position.
type FileHeads = Vec<(u32, Vec<u8>)>;

/// An id or a total reveals a truncated copy too.
fn checks_values(step: &GuardStep) -> bool {
    step.id.is_some() || !step.equal.is_empty()
}

/// The question to the log, a reason to ask it later, and the remarks for the report.
fn prepared(
    state: &State,
    event: &EventRecord,
    step: &GuardStep,
    values: &Placeholders<'_>,
) -> (GuardCheck, Option<SendWait>, Vec<String>) {
    let mut check = guard_check(state, step, values, now_ms());
    spare_companions(&mut check, event, values.files);
    let wait = wait_before_guard(state, event, &check);
    let blind_spots = guards::blind_spots(state, event, &check);
    (check, wait, blind_spots)
}

impl StepRun<'_> {
    pub(super) async fn guard(&self, step: &GuardStep) -> Report {
        if step.cut_off.is_some() && (self.state().clock_doubt().is_some() || flotilla_clock::is_in_doubt()) {
            return Err(StepFailure::waiting_for_clock());
        }
        // A change of threads would cost more than the check of one file. Only a sequence may have to read the queue.
        let (mut check, wait, mut blind_spots) = if self.files.len() == 1 && step.sequence.is_none() {
            prepared(&self.state(), &self.work.event, step, &self.values())
        } else {
            let step = step.clone();
            let event = Arc::clone(&self.work.event);
            self.computed(move |state, values| Ok(prepared(state, &event, &step, values))).await?
        };
        if let Some(SendWait { reason, delay_ms }) = wait {
            return Err(StepFailure::Waiting { message: reason, delay_ms });
        }
        let wanted = guards::beginnings_to_hash(&self.state(), &self.work.event, &check, &self.files);
        for (position, length) in wanted {
            let digests = self.hash_beginning(&self.files[position as usize].file, vec![length]).await?.digests;
            check.beginnings.extend(digests.into_iter().map(|digest| (position, digest)));
        }
        let (heads, remark) = self.add_prefixes(step, &mut check).await?;
        blind_spots.extend(remark);
        if step.remembers() || !check.objections.is_empty() {
            Box::pin(self.propose_check(step, &check, &heads)).await?;
        }
        let verdict = match self.state().runs.hold(self.work.event.id) {
            Some(hold) => format!("held: {}", hold.reason),
            None => format!("passed {}", listed(self.files.iter().map(|one| &one.file.path))),
        };
        Ok([verdict].into_iter().chain(blind_spots).collect::<Vec<_>>().join("; "))
    }

    /// Adds the hashes that reveal truncated copies, and returns a remark for the report.
    async fn add_prefixes(
        &self,
        step: &GuardStep,
        check: &mut GuardCheck,
    ) -> Result<(FileHeads, Option<String>), StepFailure> {
        let wanted = guards::prefixes_to_hash(&self.state(), check, &self.files);
        let mut unhashed = guards::unhashed_remark(&self.state(), check, &self.files, wanted.len());
        if let Some(finding) = unhashed.take_if(|_| !checks_values(step)) {
            check.objections.push(format!("{finding}: use smaller runs, or give the guard `id` or `equal`"));
        }

        let mut heads = FileHeads::new();
        for (position, lengths) in wanted {
            let file = &self.files[position as usize].file;
            let PrefixHasher { digests, head, .. } = self.hash_beginning(file, lengths).await?;
            let shortened = |digest: Sha256| u32::from_le_bytes(digest.0.first_chunk().copied().unwrap_or_default());
            if !digests.is_empty() {
                check.prefixes.push((position, digests.into_iter().map(shortened).collect()));
            }
            check
                .prefixes
                .extend(guards::line_prefixes(&head, file.length, &file.sha256).map(|lines| (position, lines)));
            check.prefixes.extend(guards::opening_bits(&head).map(|bits| (position, bits)));
            heads.push((position, head));
        }
        Ok((heads, unhashed))
    }

    async fn propose_check(&self, step: &GuardStep, check: &GuardCheck, heads: &FileHeads) -> Result<(), StepFailure> {
        for _ in 0..COMPARISONS_MAX {
            let mut check = Box::new(check.clone());
            self.compare_exactly(step, &mut check, heads).await?;
            let may_be_outdated = check.exact.is_some();
            match self.change(RunChange::Guard(check)).await {
                Err(failure) if may_be_outdated && failure == StepFailure::permanent(Rejection::ConditionFailed) => {}
                decided => return decided,
            }
        }
        Err(StepFailure::Waiting { message: "waiting for the checks of similar files".to_owned(), delay_ms: 1000 })
    }

    /// Adds the truncated copies that only the contents reveal, and objects where those are gone.
    async fn compare_exactly(
        &self,
        step: &GuardStep,
        check: &mut GuardCheck,
        heads: &FileHeads,
    ) -> Result<(), StepFailure> {
        let state = self.state();
        let Some(search) = ExactSearch::new(&state, &self.work.event, check, &self.files) else { return Ok(()) };
        let mut exact = ExactComparison { last_seen: search.last_seen(), ..ExactComparison::default() };
        let mut undecided = Vec::new();
        for (position, head) in heads {
            let file = &self.files[*position as usize].file;
            let longer = search.longer_files(*position, head);
            let mut is_undecided = longer.is_incomplete;
            let mut twins = Vec::new();
            for (transfer, blob) in longer.stored {
                match self.hash_beginning(&FileSubject { blob, ..file.clone() }, vec![file.length]).await {
                    Ok(hashed) => twins.extend(hashed.digests.contains(&file.sha256).then_some(transfer)),
                    Err(_) => is_undecided = true,
                }
                if twins.len() == PAIRS_MAX {
                    break;
                }
            }
            if is_undecided && !checks_values(step) {
                undecided.push(&file.path);
            }

            let lengths = search.shorter_lengths(*position);
            let hashed = if lengths.last().is_some_and(|length| *length > head.len() as u64) {
                self.hash_beginning(file, lengths).await?
            } else {
                PrefixHasher::new(lengths).with(head)
            };
            twins.extend(search.shorter_files(&hashed.digests));
            twins.retain(|twin| *twin != file.transfer);
            exact.pairs.extend(twins.into_iter().map(|twin| (file.transfer, twin)));

            let room = DISTINCT_MAX - exact.distinct.len();
            if room > 0 {
                let distinct = self.tell_apart(&search, file, search.lookalikes(*position, head)).await?;
                exact.distinct.extend(distinct.into_iter().take(room).map(|other| (file.transfer, other)));
            }
            tokio::task::yield_now().await;
        }
        if !undecided.is_empty() {
            check.objections.push(format!(
                "{} may be cut short, and not all longer files can still be compared: \
                 release it if it is complete, and give the guard `id` or `equal`, or the account `archive_days`",
                listed(undecided.into_iter())
            ));
        }
        check.exact = Some(exact);
        Ok(())
    }

    /// The lookalikes that this file provably neither truncates nor continues.
    async fn tell_apart(
        &self,
        search: &ExactSearch<'_>,
        file: &FileSubject,
        lookalikes: Lookalikes,
    ) -> Result<Vec<TransferId>, StepFailure> {
        let Lookalikes { shorter, mut distinct, stored } = lookalikes;
        if !shorter.is_empty() {
            let lengths: Vec<u64> = shorter.keys().copied().collect();
            let digests = self.hash_beginning(file, lengths).await?.digests;
            for (files, digest) in shorter.into_values().zip(digests) {
                if !search.remembers(&digest) {
                    distinct.extend(files);
                }
            }
        }
        for (transfer, blob) in stored {
            let hashed = self.hash_beginning(&FileSubject { blob, ..file.clone() }, vec![file.length]).await;
            if hashed.is_ok_and(|hashed| !hashed.digests.contains(&file.sha256)) {
                distinct.push(transfer);
            }
        }
        Ok(distinct)
    }

    async fn hash_beginning(&self, file: &FileSubject, lengths: Vec<u64>) -> Result<PrefixHasher, StepFailure> {
        let mut chunks = self.source(file).read_from(0).await.map_err(StepFailure::internal)?;
        let mut hasher = PrefixHasher::new(lengths);
        let head_bytes = file.length.min(guards::HEAD_BYTES as u64) as usize;
        while hasher.digests.len() < hasher.lengths.len() || hasher.head.len() < head_bytes {
            let chunk =
                chunks.next().await.ok_or_else(|| StepFailure::internal("the file is shorter than recorded"))?;
            let chunk = chunk.map_err(StepFailure::internal)?;
            hasher = if file.length <= INLINE_BYTES_MAX {
                hasher.with(&chunk)
            } else {
                self.steps.cpu.run(move || hasher.with(&chunk)).await
            };
        }
        Ok(hasher)
    }
}

/// Hashes several beginnings of a file in one pass.
struct PrefixHasher {
    /// Ascending.
    lengths: Vec<u64>,
    digests: Vec<Sha256>,
    /// The first [`guards::HEAD_BYTES`] of the file.
    head: Vec<u8>,
    context: Context,
    hashed_bytes: u64,
}

impl PrefixHasher {
    fn new(lengths: Vec<u64>) -> Self {
        Self { lengths, digests: Vec::new(), head: Vec::new(), context: Context::new(&SHA256), hashed_bytes: 0 }
    }

    fn with(mut self, mut chunk: &[u8]) -> Self {
        self.head.extend_from_slice(&chunk[..chunk.len().min(guards::HEAD_BYTES - self.head.len())]);
        while let Some(length) = self.lengths.get(self.digests.len()).copied() {
            let (taken, rest) = chunk.split_at((length - self.hashed_bytes).min(chunk.len() as u64) as usize);
            self.context.update(taken);
            self.hashed_bytes += taken.len() as u64;
            if self.hashed_bytes < length {
                break;
            }
            let digest = self.context.clone().finish();
            self.digests.push(Sha256(digest.as_ref().first_chunk().copied().unwrap_or_default()));
            chunk = rest;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_of_beginnings_do_not_depend_on_the_chunks() {
        let text = b"0123456789";
        let expected =
            [2, 3, 9].map(|end| Sha256(ring::digest::digest(&SHA256, &text[..end]).as_ref().try_into().unwrap()));
        for size in 1..=text.len() {
            let hasher = text.chunks(size).fold(PrefixHasher::new(vec![2, 3, 9]), PrefixHasher::with);
            assert_eq!(hasher.digests, expected);
            assert_eq!(hasher.head, text);
        }
    }
}
