//! The data of an application event: opaque bytes, shared between clones.

use std::cell::RefCell;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Weak};
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::RwLock;
use rustc_hash::FxHasher;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

/// Bytes with their cached hash, which the state's digest needs every time the event's row changes.
///
/// The bytes are held in memory or in a file. That choice is local to this node and does not affect the state, its digest or its snapshot.
#[derive(Clone)]
pub struct Payload {
    data: Arc<Data>,
    length: u32,
    /// The data key that encrypts an event's data, or [`NO_KEY`]. The enclosing row stores it. An `Option` would make each event larger.
    key: u32,
    hash: u64,
}

/// Data keys are numbered upwards, and never reach this number.
const NO_KEY: u32 = u32::MAX;

struct Data {
    place: RwLock<PayloadStorage>,
    length: u32,
}

enum PayloadStorage {
    /// Usually a slice of the buffer in which the event arrived.
    Memory(Bytes),
    File(Arc<dyn PayloadFile>, u64),
}

/// A file from which event data is read. It may contain other data too.
pub trait PayloadFile: Send + Sync {
    /// Fills `buffer` with the bytes at `offset`. May block on disk I/O.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Records that this many more bytes are now served from this file.
    fn hold(&self, bytes: u32);

    /// Records that this many bytes are no longer needed.
    fn release(&self, bytes: u32);
}

thread_local! {
    /// See [`Payload::sharing`].
    static SHARED: RefCell<Option<Bytes>> = const { RefCell::new(None) };
}

impl Payload {
    /// The maximum size of an event's data, before encryption.
    pub const MAX_LENGTH: usize = 64 << 10;

    /// Copies the bytes. The caller must have checked their length.
    pub fn new(bytes: &[u8]) -> Self {
        Bytes::copy_from_slice(bytes).into()
    }

    /// Runs `decode`, during which payloads decoded from `bytes` on this thread are not copied. Each such payload keeps all of `bytes` in
    /// memory.
    pub fn sharing<T>(bytes: &Bytes, decode: impl FnOnce() -> T) -> T {
        SHARED.set(Some(bytes.clone()));
        let decoded = decode();
        SHARED.take();
        decoded
    }

    /// Finds the offset of an event's data in an encoded row. Only a few other bytes precede the data. If they happen to produce an earlier
    /// match, that offset works just as well.
    pub(crate) fn find(encoded: &[u8], data: &[u8]) -> Option<usize> {
        (0..encoded.len()).find(|at| encoded[*at..].starts_with(data))
    }

    /// Returns the bytes as they are stored; [`Payload::open`] decrypts them. If they are not in memory, they are read from the file, which
    /// may block, and checked against their hash.
    pub fn read(&self) -> io::Result<Bytes> {
        let (file, offset) = match &*self.data.place.read() {
            PayloadStorage::Memory(bytes) => return Ok(bytes.clone()),
            PayloadStorage::File(file, offset) => (Arc::clone(file), *offset),
        };
        let mut bytes = vec![0; self.len()];
        file.read(offset, &mut bytes)?;
        if hash_of(&bytes) == self.hash {
            Ok(bytes.into())
        } else {
            Err(io::Error::new(io::ErrorKind::InvalidData, "the event's data differs from what was stored"))
        }
    }

    /// Whether [`Payload::read`] reads from memory.
    pub fn is_in_memory(&self) -> bool {
        matches!(&*self.data.place.read(), PayloadStorage::Memory(_))
    }

    /// Switches this payload and all its clones to reading the same bytes from `offset` in `file`.
    pub fn move_to(&self, file: &Arc<dyn PayloadFile>, offset: u64) {
        self.data.move_to(file, offset, |_| true);
    }

    /// A weak reference, for moving the payload later if it is still in use.
    pub fn downgrade(&self) -> WeakPayload {
        WeakPayload(Arc::downgrade(&self.data))
    }

    /// Shares the storage of `other` if both have the same bytes.
    pub(crate) fn share(&mut self, other: &Self) {
        if (self.hash, self.length) == (other.hash, other.length) {
            self.data = Arc::clone(&other.data);
        }
    }

    /// Records which data key encrypts the bytes.
    pub(crate) fn under_key(self, key: Option<u32>) -> Self {
        Self { key: key.unwrap_or(NO_KEY), ..self }
    }

    /// The number of the data key, if this is an event's encrypted data.
    pub fn data_key(&self) -> Option<u32> {
        (self.key != NO_KEY).then_some(self.key)
    }

    /// The length of an event's data as it was published. Limits count it, and users see it.
    pub fn clear_length(&self) -> u64 {
        let stored = u64::from(self.length);
        self.data_key().and_then(|_| flotilla_cipher::clear_length(stored)).unwrap_or(stored)
    }

    /// The length of the stored bytes.
    pub fn len(&self) -> usize {
        self.length as usize
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Self {
        let length = bytes.len() as u32;
        let hash = hash_of(&bytes);
        let data = Arc::new(Data { place: RwLock::new(PayloadStorage::Memory(bytes)), length });
        Self { data, length, key: NO_KEY, hash }
    }
}

/// A weak reference to a payload.
pub struct WeakPayload(Weak<Data>);

impl WeakPayload {
    /// Whether the payload has been dropped.
    pub fn is_gone(&self) -> bool {
        self.0.strong_count() == 0
    }

    /// Like [`Payload::move_to`].
    pub fn move_to(&self, file: &Arc<dyn PayloadFile>, offset: u64) {
        if let Some(data) = self.0.upgrade() {
            data.move_to(file, offset, |_| true);
        }
    }

    /// Like [`WeakPayload::move_to`], but only if the payload is still in memory.
    pub fn leave_memory(&self, file: &Arc<dyn PayloadFile>, offset: u64) {
        if let Some(data) = self.0.upgrade() {
            data.move_to(file, offset, |place| matches!(place, PayloadStorage::Memory(_)));
        }
    }
}

impl Data {
    fn move_to(&self, file: &Arc<dyn PayloadFile>, offset: u64, shall_move: impl FnOnce(&PayloadStorage) -> bool) {
        let mut place = self.place.write();
        if shall_move(&place) {
            file.hold(self.length);
            place.release(self.length);
            *place = PayloadStorage::File(Arc::clone(file), offset);
        }
    }
}

impl PayloadStorage {
    fn release(&self, bytes: u32) {
        if let Self::File(file, _) = self {
            file.release(bytes);
        }
    }
}

impl Drop for Data {
    fn drop(&mut self) {
        self.place.get_mut().release(self.length);
    }
}

fn hash_of(bytes: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    bytes.hash(&mut hasher);
    hasher.finish()
}

/// Unreadable data is not equal to anything.
impl PartialEq for Payload {
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash
            && (self.length, self.key) == (other.length, other.key)
            && matches!((self.read(), other.read()), (Ok(own), Ok(others)) if own == others)
    }
}

impl Eq for Payload {}

impl Hash for Payload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.hash.hash(state);
        if let Some(key) = self.data_key() {
            key.hash(state);
        }
    }
}

impl fmt::Debug for Payload {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Payload({} bytes, {:016x})", self.length, self.hash)
    }
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.read().map_err(ser::Error::custom)?)
    }
}

impl<'de> Deserialize<'de> for Payload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(Visitor { bytes_max: Self::MAX_LENGTH })
    }
}

/// An event's data whose key has not been read yet. If it is encrypted, it may be longer than [`Payload::MAX_LENGTH`].
pub(crate) struct StoredBytes(pub(crate) Payload);

impl<'de> Deserialize<'de> for StoredBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes_max = flotilla_cipher::stored_length(Payload::MAX_LENGTH as u64) as usize;
        deserializer.deserialize_bytes(Visitor { bytes_max }).map(Self)
    }
}

struct Visitor {
    bytes_max: usize,
}

impl de::Visitor<'_> for Visitor {
    type Value = Payload;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "at most {} bytes", self.bytes_max)
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Payload, E> {
        // The input comes from the log and from peers, so reject oversized data before storing it.
        if bytes.len() > self.bytes_max {
            return Err(E::invalid_length(bytes.len(), &self));
        }
        let shared = SHARED.with_borrow(|shared| part_of(shared.as_ref()?, bytes));
        Ok(shared.map_or_else(|| Payload::new(bytes), Payload::from))
    }
}

/// Returns `bytes` as a slice of `whole`, if they point into it.
fn part_of(whole: &Bytes, bytes: &[u8]) -> Option<Bytes> {
    let room = whole.as_ptr_range();
    let part = bytes.as_ptr_range();
    (room.start <= part.start && part.end <= room.end).then(|| whole.slice_ref(bytes))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn a_payload_round_trips_unchanged() {
        for bytes in [&b""[..], b"{}", &[0xff; 1000]] {
            let payload = Payload::new(bytes);
            let encoded = postcard::to_vec(&payload).unwrap();
            assert_eq!(postcard::from_bytes::<Payload>(&encoded).unwrap(), payload);
        }
        let long = postcard::to_vec(serde_bytes_like(&vec![0; Payload::MAX_LENGTH + 1])).unwrap();
        assert!(postcard::from_bytes::<Payload>(&long).is_err());
    }

    /// postcard encodes a byte slice in the same way as bytes.
    fn serde_bytes_like(bytes: &[u8]) -> &[u8] {
        bytes
    }

    /// A file with one byte before the data.
    struct Shelf {
        bytes: Vec<u8>,
        held: AtomicU64,
    }

    impl Shelf {
        fn holding(data: &[u8]) -> Arc<Self> {
            Arc::new(Self { bytes: [b"-", data].concat(), held: AtomicU64::new(0) })
        }
    }

    impl PayloadFile for Shelf {
        fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
            let bytes = self.bytes.get(offset as usize..).and_then(|bytes| bytes.get(..buffer.len()));
            buffer.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
            Ok(())
        }

        fn hold(&self, bytes: u32) {
            self.held.fetch_add(bytes.into(), Ordering::Relaxed);
        }

        fn release(&self, bytes: u32) {
            self.held.fetch_sub(bytes.into(), Ordering::Relaxed);
        }
    }

    #[test]
    fn a_payload_behaves_the_same_in_memory_and_in_a_file() {
        let payload = Payload::new(b"{\"order\":7}");
        let moved = Payload::new(b"{\"order\":7}");
        let shelf = Shelf::holding(&payload.read().unwrap());
        let clone = moved.clone();
        moved.move_to(&(Arc::clone(&shelf) as Arc<dyn PayloadFile>), 1);
        assert!(payload.is_in_memory() && !moved.is_in_memory() && !clone.is_in_memory());
        assert_eq!(moved, payload);
        assert_eq!((moved.len(), moved.read().unwrap()), (payload.len(), payload.read().unwrap()));
        assert_eq!(postcard::to_vec(&moved).unwrap(), postcard::to_vec(&payload).unwrap());
        let hash = |payload: &Payload| {
            let mut hasher = FxHasher::default();
            payload.hash(&mut hasher);
            hasher.finish()
        };
        assert_eq!(hash(&moved), hash(&payload));
    }

    #[test]
    fn a_file_tracks_how_many_bytes_it_serves() {
        let shelves = [Shelf::holding(b"12345"), Shelf::holding(b"12345")];
        let held = || shelves.each_ref().map(|shelf| shelf.held.load(Ordering::Relaxed));
        let files = shelves.each_ref().map(|shelf| Arc::clone(shelf) as Arc<dyn PayloadFile>);
        let payload = Payload::new(b"12345");
        let weak = payload.downgrade();
        weak.leave_memory(&files[0], 1);
        assert_eq!(held(), [5, 0]);
        weak.leave_memory(&files[1], 1);
        assert_eq!(held(), [5, 0], "it had left the memory");
        weak.move_to(&files[1], 1);
        assert_eq!(held(), [0, 5]);
        drop(payload);
        weak.move_to(&files[0], 1);
        assert_eq!(held(), [0, 0]);
    }

    #[test]
    fn damaged_or_lost_data_cannot_be_read() {
        for stored in [&b"{\"order\":8}"[..], b"{\"order\""] {
            let payload = Payload::new(b"{\"order\":7}");
            payload.move_to(&(Shelf::holding(stored) as Arc<dyn PayloadFile>), 1);
            payload.read().unwrap_err();
            postcard::to_vec(&payload).unwrap_err();
        }
    }

    #[test]
    fn shared_bytes_are_not_copied() {
        let whole = Bytes::from(postcard::to_vec(&[Payload::new(b"first"), Payload::new(b"second")]).unwrap());
        let decode = || postcard::from_bytes::<[Payload; 2]>(&whole).unwrap();
        let lies_within = |payload: &Payload| whole.as_ptr_range().contains(&payload.read().unwrap().as_ptr());
        let shared = Payload::sharing(&whole, decode);
        let copied = decode();
        assert_eq!(shared, copied);
        assert!(shared.iter().all(lies_within) && !copied.iter().any(lies_within));
        let other = Bytes::from_static(b"something else");
        assert!(!Payload::sharing(&other, decode).iter().any(lies_within));
    }
}
