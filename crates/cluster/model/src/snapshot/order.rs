//! The list of all stored tables, and the state's digest over them.

use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;

use super::{Part, VERSION};
use super::{
    administrators, approvals, as2, audit, backlog, configuration, contents, encryption, expectations, files,
    integrations, members, parameters, partners, queue, recovery, routes, runs, tracking, transfers, trust, uploads,
};
use crate::state::State;
use crate::table::row_digest;

/// The parts in the order of a snapshot, each with the versions that contain it and its place in the digest. Parts with the same place
/// are summed. A new part goes to the end, and takes the next place.
pub(super) const PARTS: &[(RangeInclusive<u32>, usize, Part)] = &[
    (9..=VERSION, 0, members::MEMBERS),
    (9..=VERSION, 1, trust::AUTHORITIES),
    (9..=VERSION, 2, members::JOIN_TOKENS),
    (9..=VERSION, 3, parameters::PARAMETERS),
    (9..=VERSION, 4, partners::ACCOUNTS),
    (9..=VERSION, 5, administrators::ADMINISTRATORS),
    (9..=VERSION, 6, routes::ROUTES),
    (9..=VERSION, 7, files::FILES),
    (9..=VERSION, 8, contents::BLOBS),
    (9..=VERSION, 9, queue::EVENTS),
    (9..=VERSION, 10, transfers::TRANSFERS),
    (9..=VERSION, 11, queue::LANES),
    (9..=VERSION, 12, routes::KIND_ROUTES),
    (9..=VERSION, 13, queue::IDEMPOTENCY_KEYS),
    (9..=VERSION, 14, queue::JOURNAL),
    (9..=VERSION, 15, audit::RECORDS),
    (9..=VERSION, 16, parameters::HISTORY),
    (9..=VERSION, 17, trust::CERTIFICATES),
    (9..=VERSION, 18, trust::REVOCATIONS),
    (9..=26, 19, members::STOPPED_TMS),
    (9..=VERSION, 20, trust::SECRET_ROTATIONS),
    (9..=26, 21, members::LEAVING),
    (9..=VERSION, 22, administrators::API_TOKENS),
    (9..=VERSION, 23, administrators::LOGIN_SESSIONS),
    (9..=VERSION, 24, administrators::LOGIN_FAILURES),
    (9..=VERSION, 25, administrators::SECOND_FACTORS),
    (9..=VERSION, 26, administrators::REQUESTS),
    (9..=VERSION, 27, administrators::CERTIFICATES),
    (9..=VERSION, 28, administrators::DELEGATIONS),
    (9..=VERSION, 29, uploads::UPLOADS),
    (9..=VERSION, 30, partners::SESSIONS),
    (9..=VERSION, 31, queue::PASSES),
    (10..=VERSION, 32, trust::ACME_CERTIFICATES),
    (11..=VERSION, 33, tracking::ACTIVITY),
    (11..=VERSION, 34, files::LOCKS),
    (11..=VERSION, 35, contents::RECOUNTS),
    (12..=VERSION, 36, partners::SSH_KEYS),
    (12..=VERSION, 37, partners::FACTORS),
    (12..=VERSION, 38, trust::SSH_HOST_KEYS),
    (13..=VERSION, 39, contents::CARRIED),
    (14..=18, 40, partners::ACCOUNT_SETTINGS),
    (14..=VERSION, 41, partners::GROUPS),
    (14..=VERSION, 42, integrations::INTEGRATIONS),
    (14..=VERSION, 43, partners::DIRECTORY_REFUSALS),
    (16..=VERSION, 44, runs::RUNS),
    (16..=VERSION, 45, runs::FILES),
    (16..=VERSION, 46, runs::RESULTS),
    (16..=VERSION, 51, runs::COUNTERS),
    (16..=VERSION, 52, runs::FETCHED),
    (16..=VERSION, 53, routes::SCHEDULES),
    (16..=VERSION, 54, files::QUARANTINE),
    (16..=VERSION, 55, tracking::FEED),
    (16..=VERSION, 56, tracking::FEED_READERS),
    (16..=VERSION, 57, contents::OBJECTS),
    (16..=VERSION, 58, contents::HELD),
    (17..=VERSION, 35, contents::BULKS),
    (17..=VERSION, 59, backlog::JOBS),
    (18..=VERSION, 60, integrations::SITE_STATES),
    (18..=VERSION, 61, runs::DOWNLOADS),
    (20..=VERSION, 64, transfers::REPORT_ROWS),
    (20..=VERSION, 65, transfers::REPORT_START),
    (20..=VERSION, 47, runs::PLACEMENTS),
    (20..=VERSION, 49, files::EXPIRIES),
    (20..=VERSION, 50, files::EXPIRY_SWEEP),
    (20..=VERSION, 66, routes::SHARED_ROUTES),
    (20..=VERSION, 67, routes::VERSIONS),
    (20..=VERSION, 62, expectations::EXPECTATIONS),
    (20..=VERSION, 62, expectations::WATCHES),
    (20..=VERSION, 62, expectations::COUNTS),
    (20..=VERSION, 62, expectations::KNOWN_SINCE),
    (21..=VERSION, 68, encryption::ERASURE),
    (21..=VERSION, 69, encryption::DATA_KEYS),
    (21..=VERSION, 70, contents::ENCRYPTED),
    (21..=VERSION, 63, approvals::SETTINGS),
    (21..=VERSION, 63, approvals::REQUESTS),
    (21..=VERSION, 63, approvals::COMMANDS),
    (21..=VERSION, 71, audit::KEY),
    (21..=VERSION, 72, audit::SIGNATURE),
    (21..=VERSION, 73, audit::SHORTENING),
    (22..=26, 74, members::ZONES),
    (22..=26, 75, members::RESERVE_REPORTS),
    (22..=VERSION, 76, members::HAND_OVER),
    (22..=26, 77, members::FILLING),
    (23..=VERSION, 48, runs::DELIVERIES),
    (23..=VERSION, 78, integrations::LOGIN_TURNS),
    (23..=VERSION, 79, integrations::SITE_SLOTS),
    (24..=VERSION, 80, as2::RECEIVED),
    (24..=VERSION, 81, as2::ARRIVALS),
    (24..=VERSION, 82, as2::SENT),
    (24..=VERSION, 83, as2::UNSEEN),
    (25..=VERSION, 84, recovery::RESTORED),
    (25..=VERSION, 84, recovery::STAGED),
    (25..=VERSION, 84, recovery::DOUBTS),
    (26..=VERSION, 85, configuration::MANUAL_CHANGES),
    (26..=VERSION, 86, contents::WAITING_TRANSFERS),
    (26..=VERSION, 64, transfers::LATER_FIGURES),
];
const PLACES: usize = 87;
/// A later place is skipped while its tables are empty, so that a release without them has the same digest until they are used.
const FIRST_PLACES: usize = 32;

impl State {
    /// A hash of the state. It is equal on any two nodes that have applied the same commands.
    pub fn digest(&self) -> u64 {
        let mut sums = [0_u64; PLACES];
        for (_, place, part) in PARTS {
            sums[*place] = sums[*place].wrapping_add((part.digest)(self));
        }
        let mut hasher = rustc_hash::FxHasher::default();
        self.header.hash(&mut hasher);
        let (first, later) = sums.split_at(FIRST_PLACES);
        for sum in first.iter().chain(later.iter().filter(|sum| **sum != 0)) {
            hasher.write_u64(*sum);
        }
        hasher.finish()
    }

    /// A digest that changes with the members, their keys and their settings, but not with files, events or time.
    pub fn settings_digest(&self) -> u64 {
        let of = |part: Part| (part.digest)(self);
        let digests = [
            row_digest(&self.header.cluster, &self.header.servers),
            of(members::MEMBERS),
            of(members::LEAVING),
            of(parameters::PARAMETERS),
            of(trust::AUTHORITIES),
            of(trust::CERTIFICATES),
            of(trust::ACME_CERTIFICATES),
            of(trust::REVOCATIONS),
            of(trust::SECRET_ROTATIONS),
            of(routes::ROUTES),
            of(routes::KIND_ROUTES),
            of(integrations::INTEGRATIONS),
        ];
        row_digest(&(), &digests).wrapping_add(of(routes::SHARED_ROUTES)).wrapping_add(of(members::ZONES))
    }

    /// The name of a part whose running digest differs from its rows.
    pub(crate) fn unsound_part(&self) -> Option<&'static str> {
        PARTS.iter().find(|(_, _, part)| !(part.is_sound)(self)).map(|(_, _, part)| part.name)
    }
}
