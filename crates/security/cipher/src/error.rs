//! The reasons why bytes cannot be encrypted or decrypted. No message contains a key or any contents.

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CipherError {
    #[error("the operating system supplied no random bytes")]
    NoRandomness,
    #[error("a data key has 32 bytes, not {0}")]
    KeyLength(usize),
    #[error("the encrypted data is incomplete")]
    Truncated,
    #[error("the encrypted data has the unknown format version {0}; it is damaged or was written by a later release")]
    UnknownVersion(u8),
    #[error("the data is encrypted under data key {stored}, not under data key {given}")]
    OtherKey { stored: u32, given: u32 },
    /// The commitment differs. The format cannot distinguish the three causes.
    #[error("the header of the encrypted data is damaged, or belongs to another key or other data")]
    HeaderMismatch,
    #[error("chunk {0} of the encrypted data is damaged")]
    DamagedChunk(u64),
    #[error("a chunk of {0} bytes is longer than the format allows")]
    ChunkTooLong(usize),
    #[error("the last chunk has already been encrypted")]
    Finished,
    #[error("the data exceeds the format's limit of 4 PiB")]
    TooManyChunks,
}
