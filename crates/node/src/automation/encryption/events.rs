//! Encrypts the data of queued and journalled events under the current key, if it is clear or under a retiring key.
//!
//! The primary does this alone, because every node has all event data and the new bytes travel through the log.

use std::io;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_files::Keyring;
use flotilla_model::{EncryptionChange, EventId, Payload, REENCRYPTED_EVENTS_MAX, ReencryptedData, State, encryption};

use super::super::{Automation, LOOK_EVERY};

/// The size at which a command is full. The log accepts 512 KiB, and the last event may add 64 KiB.
const BATCH_BYTES: usize = 256 << 10;
/// The most events that one batch examines, so that it keeps an old state alive only briefly.
const EXAMINED_MAX: usize = 50_000;
/// A pause follows each batch, so that the pass works for a quarter of the time and slows down with the log.
const PAUSE_FACTOR: u32 = 3;
/// The pause after a pass that found unreadable data.
const FAILURE_PAUSE: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Batch {
    events: Vec<ReencryptedData>,
    bytes: usize,
    /// The events whose data stays as it is.
    failures: Vec<(EventId, io::Error)>,
    /// The last event that was examined; `None` if there was none.
    last: Option<EventId>,
}

/// Encrypts the next events after `after`. May block on disk I/O.
fn next_batch(state: &State, keyring: &Keyring, after: EventId) -> Batch {
    let mut batch = Batch::default();
    for (event, data) in state.queue.published_data_after(after).take(EXAMINED_MAX) {
        batch.last = Some(event);
        let Some(data) = data.filter(|data| state.encryption.is_to_be_converted(data.data_key())) else { continue };
        match reencrypt(data, keyring) {
            Ok(data) => {
                batch.bytes += data.len();
                batch.events.push(ReencryptedData { event, data });
            }
            Err(error) => batch.failures.push((event, error)),
        }
        if batch.bytes >= BATCH_BYTES || batch.events.len() + batch.failures.len() >= REENCRYPTED_EVENTS_MAX {
            break;
        }
    }
    batch
}

/// The key need not be held until the commit: if it is forgotten meanwhile, the command is rejected and the next pass repeats the work.
fn reencrypt(data: &Payload, keyring: &Keyring) -> io::Result<Payload> {
    let key = keyring.current().map_err(io::Error::other)?.ok_or_else(|| io::Error::other("encryption is off"))?;
    Payload::encrypt(&key, &data.open(keyring)?).map_err(io::Error::other)
}

impl Automation {
    pub(in crate::automation) async fn convert_events(self) {
        let mut pause = LOOK_EVERY;
        loop {
            tokio::time::sleep(pause).await;
            pause = self.convert_all_events().await;
        }
    }

    /// Makes one pass over the events, and returns the pause before the next.
    async fn convert_all_events(&self) -> Duration {
        let mut after = EventId(0);
        let mut count = 0;
        let mut first_failure = None;
        while self.is_primary() {
            let state = self.log.view().state;
            let keyring = self.files.keyring().clone();
            let started = Instant::now();
            if encryption::left_to_convert(&state).events == 0 {
                break;
            }
            let batch = tokio::task::spawn_blocking(move || next_batch(&state, &keyring, after)).await;
            let Batch { events, bytes, failures, last } = batch.unwrap_or_default();
            count += failures.len();
            first_failure = first_failure.or(failures.into_iter().next());
            let Some(last) = last else { break };
            if !events.is_empty()
                && let Err(error) = self.change_encryption(EncryptionChange::ConvertEvents(events), now_ms()).await
            {
                tracing::debug!(%error, "encrypted event data is not recorded yet");
                break;
            }
            tokio::time::sleep(started.elapsed() * PAUSE_FACTOR).await;
            self.files.background_rate().acquire(bytes as u64).await;
            after = last;
        }
        *self.conversion_failure.events.lock() = first_failure
            .as_ref()
            .map(|(event, error)| format!("the data of event {event} could not be encrypted: {error}"));
        let Some((first, error)) = first_failure else { return LOOK_EVERY };
        tracing::warn!(count, %first, %error, "event data could not be encrypted under the current key and will be retried");
        FAILURE_PAUSE
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use flotilla_files::new_data_key;
    use flotilla_model::{
        AccountName, ChangeEncryption, Command, CreateCluster, KindName, NewEvent, NodeId, Password, PublishEvents,
        PutAccount, Release,
    };
    use flotilla_pki::{ClusterSecret, SecretHandle, SecretSet};

    use super::*;

    fn apply(state: &mut State, change: EncryptionChange) {
        let command = Command::Encryption(ChangeEncryption { change, now_ms: 1 });
        assert!(command.encoded_bytes() <= Command::BYTES_MAX);
        state.apply(&command).unwrap();
    }

    /// A cluster that journals these events in clear and then switches encryption on.
    fn switched_on(data: &[Payload]) -> (State, Keyring) {
        let mut state = State::default();
        let account = AccountName::parse("ann").unwrap();
        state
            .apply(&Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters: vec![], now_ms: 1 }))
            .unwrap();
        state.apply(&state.use_formats(Release::newest(), "", 1)).unwrap();
        let password = Some(Password::Hash("$argon2id$".to_owned()));
        state
            .apply(&Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(account.clone(), 1) })))
            .unwrap();
        let events = data.iter().map(|data| NewEvent::new(KindName::parse("order").unwrap(), data.clone())).collect();
        state.apply(&Command::Queue(PublishEvents { account, node: NodeId(1), events, now_ms: 1 })).unwrap();
        let secrets = SecretHandle::new(SecretSet::new(ClusterSecret::generate().unwrap()));
        apply(&mut state, new_data_key(1, &secrets.current()).unwrap());
        let view = Arc::new(state.clone());
        (state, Keyring::new(secrets, move || Arc::clone(&view)))
    }

    /// Returns the number of commands, and the events that failed.
    fn pass(state: &mut State, keyring: &Keyring) -> (usize, Vec<EventId>) {
        let mut after = EventId(0);
        let mut commands = 0;
        let mut failed = Vec::new();
        while let Batch { events, failures, last: Some(last), .. } = next_batch(state, keyring, after) {
            failed.extend(failures.iter().map(|(event, _)| *event));
            (after, commands) = (last, commands + usize::from(!events.is_empty()));
            apply(state, EncryptionChange::ConvertEvents(events));
        }
        (commands, failed)
    }

    #[test]
    fn a_pass_converts_many_small_and_large_events_in_commands_that_fit_the_log() {
        let lengths = std::iter::repeat_n(2, 1100).chain([Payload::MAX_LENGTH; 12]);
        let data: Vec<_> = lengths.map(|length| Payload::new(&vec![b'1'; length])).collect();
        let (mut state, keyring) = switched_on(&data);
        assert_eq!(pass(&mut state, &keyring), (5, vec![]));
        assert_eq!((encryption::left_to_convert(&state).events, state.key_usage(Some(1)).events), (0, 1112));
        for (entry, clear) in state.queue.journal().iter().zip(&data) {
            assert_eq!(entry.data.open(&keyring).unwrap(), clear.read().unwrap());
        }
        assert_eq!(pass(&mut state, &keyring), (0, vec![]));
    }

    struct LostFile;

    impl flotilla_model::PayloadFile for LostFile {
        fn read(&self, _: u64, _: &mut [u8]) -> io::Result<()> {
            Err(io::ErrorKind::NotFound.into())
        }

        fn hold(&self, _: u32) {}

        fn release(&self, _: u32) {}
    }

    #[test]
    fn unreadable_data_is_reported_and_kept_and_stops_no_other_event() {
        let data = [b"1", b"2", b"3"].map(|bytes| Payload::new(bytes));
        let (mut state, keyring) = switched_on(&data);
        let file: Arc<dyn flotilla_model::PayloadFile> = Arc::new(LostFile);
        data[1].move_to(&file, 0);
        assert_eq!(pass(&mut state, &keyring), (1, vec![EventId(2)]));
        assert_eq!((encryption::left_to_convert(&state).events, state.queue.journal().len()), (1, 3));
    }
}
