//! The parameters of the history.

use super::catalogue::{DAY_S, integer};
use super::definition::{Parameter, Unit};

pub(super) const FEED_RETENTION: Parameter = integer(
    "History.feedRetention",
    3600,
    3660 * DAY_S,
    "604800",
    Unit::Seconds,
    "How long the history keeps entries of the tracking feed that all integrations have received.",
);

pub(super) const MAX_UNWRITTEN: Parameter = integer(
    "History.maxUnwritten",
    100_000,
    100_000_000,
    "1000000",
    Unit::None,
    "Maximum records of one kind that wait in memory while no segment can be written. Beyond it, the oldest are lost.",
);

pub(super) const RETENTION: Parameter = integer(
    "History.retention",
    DAY_S,
    3660 * DAY_S,
    "34560000",
    Unit::Seconds,
    "How long records of transfers, logins and downloads are kept. Lowering it deletes older records for good.",
);
