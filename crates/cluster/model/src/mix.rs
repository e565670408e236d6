//! Pseudo-random numbers that are identical on every node.

/// The finaliser of splitmix64 (Steele, Lea, Flood 2014): each bit of the result depends on all bits of `hash`.
pub(crate) fn mixed(mut hash: u64) -> u64 {
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}
