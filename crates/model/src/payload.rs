//! The data of an application's event: bytes that nobody here looks into. A clone shares them.

use std::cell::RefCell;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::io;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::RwLock;
use rustc_hash::FxHasher;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

/// Bytes with their hash, which the state's digest takes each time that the event's row changes.
///
/// They lie in memory, or in a file that can be read from: that is this node's own affair, and makes no difference to the
/// state, its digest or its snapshot.
#[derive(Clone)]
pub struct Payload {
    data: Arc<Data>,
    length: u32,
    hash: u64,
}

struct Data {
    place: RwLock<Place>,
    length: u32,
}

enum Place {
    /// Most often a part of what the event came in.
    Memory(Bytes),
    File(Arc<dyn PayloadFile>, u64),
}

/// A file that the data of events is read from, among other things that it holds.
pub trait PayloadFile: Send + Sync {
    /// Fills `buffer` with what begins at `offset`. May block on a disk.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Data of so many bytes is read from here from now on.
    fn hold(&self, bytes: u32);

    /// Nobody needs so many of them any more.
    fn release(&self, bytes: u32);
}

thread_local! {
    /// See [`Payload::sharing`].
    static SHARED: RefCell<Option<Bytes>> = const { RefCell::new(None) };
}

impl Payload {
    /// Most bytes of one event.
    pub const MAX_LENGTH: usize = 64 << 10;

    /// Copies bytes as they are; their length was checked by the caller.
    pub fn new(bytes: &[u8]) -> Self {
        Bytes::copy_from_slice(bytes).into()
    }

    /// Runs `decode` so that payloads it reads from `bytes` on this thread are not copied: each keeps all of `bytes` in memory.
    pub fn sharing<T>(bytes: &Bytes, decode: impl FnOnce() -> T) -> T {
        SHARED.set(Some(bytes.clone()));
        let decoded = decode();
        SHARED.take();
        decoded
    }

    /// Where the bytes of an event's data begin in a row that was encoded with them. What comes before them is short; should the
    /// same bytes be there by chance, they do as well.
    pub(crate) fn find(encoded: &[u8], data: &[u8]) -> Option<usize> {
        (0..encoded.len()).find(|at| encoded[*at..].starts_with(data))
    }

    /// The bytes. Those that are not in memory are read, which may block on a disk, and compared with their hash.
    pub fn read(&self) -> io::Result<Bytes> {
        let (file, offset) = match &*self.data.place.read() {
            Place::Memory(bytes) => return Ok(bytes.clone()),
            Place::File(file, offset) => (Arc::clone(file), *offset),
        };
        let mut bytes = vec![0; self.len()];
        file.read(offset, &mut bytes)?;
        if hash_of(&bytes) == self.hash {
            Ok(bytes.into())
        } else {
            Err(io::Error::new(io::ErrorKind::InvalidData, "the data of an event is not what was stored"))
        }
    }

    /// Whether [`Payload::read`] reads from memory.
    pub fn is_in_memory(&self) -> bool {
        matches!(&*self.data.place.read(), Place::Memory(_))
    }

    /// The same bytes begin at `offset` of a file: this and all clones read them from there from now on.
    pub fn move_to(&self, file: &Arc<dyn PayloadFile>, offset: u64) {
        self.data.move_to(file, offset, |_| true);
    }

    /// To be moved, if somebody still has it by then.
    pub fn downgrade(&self) -> WeakPayload {
        WeakPayload(Arc::downgrade(&self.data))
    }

    /// Lies where `other` does, if they are the same.
    pub(crate) fn share(&mut self, other: &Self) {
        if (self.hash, self.length) == (other.hash, other.length) {
            self.data = Arc::clone(&other.data);
        }
    }

    pub fn len(&self) -> usize {
        self.length as usize
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Self {
        let (length, hash) = (bytes.len() as u32, hash_of(&bytes));
        Self { data: Arc::new(Data { place: RwLock::new(Place::Memory(bytes)), length }), length, hash }
    }
}

/// A payload that somebody else has, or had.
pub struct WeakPayload(Weak<Data>);

impl WeakPayload {
    /// Whether nobody has it any more.
    pub fn is_gone(&self) -> bool {
        self.0.strong_count() == 0
    }

    /// Like [`Payload::move_to`].
    pub fn move_to(&self, file: &Arc<dyn PayloadFile>, offset: u64) {
        if let Some(data) = self.0.upgrade() {
            data.move_to(file, offset, |_| true);
        }
    }

    /// The same for what is still in memory.
    pub fn leave_memory(&self, file: &Arc<dyn PayloadFile>, offset: u64) {
        if let Some(data) = self.0.upgrade() {
            data.move_to(file, offset, |place| matches!(place, Place::Memory(_)));
        }
    }
}

impl Data {
    fn move_to(&self, file: &Arc<dyn PayloadFile>, offset: u64, shall_move: impl FnOnce(&Place) -> bool) {
        let mut place = self.place.write();
        if shall_move(&place) {
            file.hold(self.length);
            place.release(self.length);
            *place = Place::File(Arc::clone(file), offset);
        }
    }
}

impl Place {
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

/// Data that cannot be read is equal to none.
impl PartialEq for Payload {
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash
            && self.length == other.length
            && matches!((self.read(), other.read()), (Ok(own), Ok(others)) if own == others)
    }
}

impl Eq for Payload {}

impl Hash for Payload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.hash.hash(state);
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
        deserializer.deserialize_bytes(Visitor)
    }
}

struct Visitor;

impl de::Visitor<'_> for Visitor {
    type Value = Payload;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "at most {} bytes", Payload::MAX_LENGTH)
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Payload, E> {
        // The log and peers bring it: a longer one is refused before it is kept.
        if bytes.len() > Payload::MAX_LENGTH {
            return Err(E::invalid_length(bytes.len(), &self));
        }
        let shared = SHARED.with_borrow(|shared| part_of(shared.as_ref()?, bytes));
        Ok(shared.map_or_else(|| Payload::new(bytes), Payload::from))
    }
}

/// The same bytes as a part of `whole`, if they lie there.
fn part_of(whole: &Bytes, bytes: &[u8]) -> Option<Bytes> {
    let (room, part) = (whole.as_ptr_range(), bytes.as_ptr_range());
    (room.start <= part.start && part.end <= room.end).then(|| whole.slice_ref(bytes))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn it_goes_through_the_log_as_it_is() {
        for bytes in [&b""[..], b"{}", &[0xff; 1000]] {
            let payload = Payload::new(bytes);
            let encoded = postcard::to_stdvec(&payload).unwrap();
            assert_eq!(postcard::from_bytes::<Payload>(&encoded).unwrap(), payload);
        }
        let long = postcard::to_stdvec(serde_bytes_like(&vec![0; Payload::MAX_LENGTH + 1])).unwrap();
        assert!(postcard::from_bytes::<Payload>(&long).is_err());
    }

    /// postcard writes a slice of bytes as it writes bytes.
    fn serde_bytes_like(bytes: &[u8]) -> &[u8] {
        bytes
    }

    /// A file with a byte before the data.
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
    fn where_it_lies_makes_no_difference() {
        let (payload, moved) = (Payload::new(b"{\"order\":7}"), Payload::new(b"{\"order\":7}"));
        let shelf = Shelf::holding(&payload.read().unwrap());
        let clone = moved.clone();
        moved.move_to(&(Arc::clone(&shelf) as Arc<dyn PayloadFile>), 1);
        assert!(payload.is_in_memory() && !moved.is_in_memory() && !clone.is_in_memory());
        assert_eq!(moved, payload);
        assert_eq!((moved.len(), moved.read().unwrap()), (payload.len(), payload.read().unwrap()));
        assert_eq!(postcard::to_stdvec(&moved).unwrap(), postcard::to_stdvec(&payload).unwrap());
        let hash = |payload: &Payload| {
            let mut hasher = FxHasher::default();
            payload.hash(&mut hasher);
            hasher.finish()
        };
        assert_eq!(hash(&moved), hash(&payload));
    }

    #[test]
    fn a_file_knows_what_is_read_from_it() {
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
    fn data_that_was_damaged_or_lost_is_no_data() {
        for stored in [&b"{\"order\":8}"[..], b"{\"order\""] {
            let payload = Payload::new(b"{\"order\":7}");
            payload.move_to(&(Shelf::holding(stored) as Arc<dyn PayloadFile>), 1);
            payload.read().unwrap_err();
            postcard::to_stdvec(&payload).unwrap_err();
        }
    }

    #[test]
    fn what_is_shared_is_not_copied() {
        let whole = Bytes::from(postcard::to_stdvec(&[Payload::new(b"first"), Payload::new(b"second")]).unwrap());
        let decode = || postcard::from_bytes::<[Payload; 2]>(&whole).unwrap();
        let lies_within = |payload: &Payload| whole.as_ptr_range().contains(&payload.read().unwrap().as_ptr());
        let (shared, copied) = (Payload::sharing(&whole, decode), decode());
        assert_eq!(shared, copied);
        assert!(shared.iter().all(lies_within) && !copied.iter().any(lies_within));
        let other = Bytes::from_static(b"something else");
        assert!(!Payload::sharing(&other, decode).iter().any(lies_within));
    }
}
