//! The list of all stored tables, and the state's digest over them.

use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;

use super::VERSION;
use super::part::Part;
use crate::state::State;
use crate::table::row_digest;
use crate::{
    administrators, approvals, as2, audit, backlog, configuration, contents, encryption, expectations, files,
    integrations, members, parameters, partners, queue, recovery, routes, runs, tracking, transfers, trust, uploads,
};

/// The parts in the order of a snapshot, each with the versions that contain it and its place in the digest. Parts with the same place
/// are summed. A new part goes to the end, and takes the next place.
pub(super) const PARTS: &[(RangeInclusive<u32>, usize, Part)] = &[
    (9..=VERSION, 0, members::snapshot::MEMBERS),
    (9..=VERSION, 1, trust::snapshot::AUTHORITIES),
    (9..=VERSION, 2, members::snapshot::JOIN_TOKENS),
    (9..=VERSION, 3, parameters::snapshot::PARAMETERS),
    (9..=VERSION, 4, partners::snapshot::ACCOUNTS),
    (9..=VERSION, 5, administrators::snapshot::ADMINISTRATORS),
    (9..=VERSION, 6, routes::snapshot::ROUTES),
    (9..=VERSION, 7, files::snapshot::FILES),
    (9..=VERSION, 8, contents::snapshot::BLOBS),
    (9..=VERSION, 9, queue::snapshot::EVENTS),
    (9..=VERSION, 10, transfers::snapshot::TRANSFERS),
    (9..=VERSION, 11, queue::snapshot::LANES),
    (9..=VERSION, 12, routes::snapshot::KIND_ROUTES),
    (9..=VERSION, 13, queue::snapshot::IDEMPOTENCY_KEYS),
    (9..=VERSION, 14, queue::snapshot::JOURNAL),
    (9..=VERSION, 15, audit::snapshot::RECORDS),
    (9..=VERSION, 16, parameters::snapshot::HISTORY),
    (9..=VERSION, 17, trust::snapshot::CERTIFICATES),
    (9..=VERSION, 18, trust::snapshot::REVOCATIONS),
    (9..=26, 19, members::snapshot::STOPPED_TMS),
    (9..=VERSION, 20, trust::snapshot::SECRET_ROTATIONS),
    (9..=26, 21, members::snapshot::LEAVING),
    (9..=VERSION, 22, administrators::snapshot::API_TOKENS),
    (9..=VERSION, 23, administrators::snapshot::LOGIN_SESSIONS),
    (9..=VERSION, 24, administrators::snapshot::LOGIN_FAILURES),
    (9..=VERSION, 25, administrators::snapshot::SECOND_FACTORS),
    (9..=VERSION, 26, administrators::snapshot::REQUESTS),
    (9..=VERSION, 27, administrators::snapshot::CERTIFICATES),
    (9..=VERSION, 28, administrators::snapshot::DELEGATIONS),
    (9..=VERSION, 29, uploads::snapshot::UPLOADS),
    (9..=VERSION, 30, partners::snapshot::SESSIONS),
    (9..=VERSION, 31, queue::snapshot::PASSES),
    (10..=VERSION, 32, trust::snapshot::ACME_CERTIFICATES),
    (11..=VERSION, 33, tracking::snapshot::ACTIVITY),
    (11..=VERSION, 34, files::snapshot::LOCKS),
    (11..=VERSION, 35, contents::snapshot::RECOUNTS),
    (12..=VERSION, 36, partners::snapshot::SSH_KEYS),
    (12..=VERSION, 37, partners::snapshot::FACTORS),
    (12..=VERSION, 38, trust::snapshot::SSH_HOST_KEYS),
    (13..=VERSION, 39, contents::snapshot::CARRIED),
    (14..=18, 40, partners::snapshot::ACCOUNT_SETTINGS),
    (14..=VERSION, 41, partners::snapshot::GROUPS),
    (14..=VERSION, 42, integrations::snapshot::INTEGRATIONS),
    (14..=VERSION, 43, partners::snapshot::DIRECTORY_REFUSALS),
    (16..=VERSION, 44, runs::snapshot::RUNS),
    (16..=VERSION, 45, runs::snapshot::FILES),
    (16..=VERSION, 46, runs::snapshot::RESULTS),
    (16..=VERSION, 51, runs::snapshot::COUNTERS),
    (16..=VERSION, 52, runs::snapshot::FETCHED),
    (16..=VERSION, 53, routes::snapshot::SCHEDULES),
    (16..=VERSION, 54, files::snapshot::QUARANTINE),
    (16..=VERSION, 55, tracking::snapshot::FEED),
    (16..=VERSION, 56, tracking::snapshot::FEED_READERS),
    (16..=VERSION, 57, contents::snapshot::OBJECTS),
    (16..=VERSION, 58, contents::snapshot::HELD),
    (17..=VERSION, 35, contents::snapshot::BULKS),
    (17..=VERSION, 59, backlog::snapshot::JOBS),
    (18..=VERSION, 60, integrations::snapshot::SITE_STATES),
    (18..=VERSION, 61, runs::snapshot::DOWNLOADS),
    (20..=VERSION, 64, transfers::snapshot::REPORT_ROWS),
    (20..=VERSION, 65, transfers::snapshot::REPORT_START),
    (20..=VERSION, 47, runs::snapshot::PLACEMENTS),
    (20..=VERSION, 49, files::snapshot::EXPIRIES),
    (20..=VERSION, 50, files::snapshot::EXPIRY_SWEEP),
    (20..=VERSION, 66, routes::snapshot::SHARED_ROUTES),
    (20..=VERSION, 67, routes::snapshot::VERSIONS),
    (20..=VERSION, 62, expectations::snapshot::EXPECTATIONS),
    (20..=VERSION, 62, expectations::snapshot::WATCHES),
    (20..=VERSION, 62, expectations::snapshot::COUNTS),
    (20..=VERSION, 62, expectations::snapshot::KNOWN_SINCE),
    (21..=VERSION, 68, encryption::snapshot::ERASURE),
    (21..=VERSION, 69, encryption::snapshot::DATA_KEYS),
    (21..=VERSION, 70, contents::snapshot::ENCRYPTED),
    (21..=VERSION, 63, approvals::snapshot::SETTINGS),
    (21..=VERSION, 63, approvals::snapshot::REQUESTS),
    (21..=VERSION, 63, approvals::snapshot::COMMANDS),
    (21..=VERSION, 71, audit::snapshot::KEY),
    (21..=VERSION, 72, audit::snapshot::SIGNATURE),
    (21..=VERSION, 73, audit::snapshot::SHORTENING),
    (22..=26, 74, members::snapshot::ZONES),
    (22..=26, 75, members::snapshot::RESERVE_REPORTS),
    (22..=VERSION, 76, members::snapshot::HAND_OVER),
    (22..=26, 77, members::snapshot::FILLING),
    (23..=VERSION, 48, runs::snapshot::DELIVERIES),
    (23..=VERSION, 78, integrations::snapshot::LOGIN_TURNS),
    (23..=VERSION, 79, integrations::snapshot::SITE_SLOTS),
    (24..=VERSION, 80, as2::snapshot::RECEIVED),
    (24..=VERSION, 81, as2::snapshot::ARRIVALS),
    (24..=VERSION, 82, as2::snapshot::SENT),
    (24..=VERSION, 83, as2::snapshot::UNSEEN),
    (25..=VERSION, 84, recovery::snapshot::RESTORED),
    (25..=VERSION, 84, recovery::snapshot::STAGED),
    (25..=VERSION, 84, recovery::snapshot::DOUBTS),
    (26..=VERSION, 85, configuration::snapshot::MANUAL_CHANGES),
    (26..=VERSION, 86, contents::snapshot::WAITING_TRANSFERS),
    (26..=VERSION, 64, transfers::snapshot::LATER_FIGURES),
    (28..=VERSION, 87, partners::snapshot::VACANCIES),
    (28..=VERSION, 88, crate::guards::snapshot::FILES),
    (28..=VERSION, 88, crate::guards::snapshot::SERIES),
    (28..=VERSION, 89, crate::file_archive::snapshot::FILES),
    (28..=VERSION, 89, crate::file_archive::snapshot::LAST_NUMBER),
    (28..=VERSION, 89, crate::file_archive::snapshot::OUTGOING),
    (29..=VERSION, 90, partners::snapshot::LOGINS),
    (29..=VERSION, 90, crate::reviews::snapshot::LOGIN_USES),
    (29..=VERSION, 91, crate::grants::snapshot::GRANTS),
    (29..=VERSION, 91, crate::grants::snapshot::MAIL_COUNTS),
    (29..=VERSION, 92, crate::reviews::snapshot::REMINDERS),
    (29..=VERSION, 92, crate::reviews::snapshot::USE_RECORDS),
    (29..=VERSION, 92, crate::reviews::snapshot::ADMINISTRATOR_USES),
    (29..=VERSION, 92, crate::reviews::snapshot::ENABLED),
    (30..=VERSION, 93, crate::history::snapshot::HEAD),
    (30..=VERSION, 93, crate::history::snapshot::UNWRITTEN),
    (30..=VERSION, 93, crate::history::snapshot::SEGMENTS),
    (30..=VERSION, 93, crate::history::snapshot::STAGED),
    (30..=VERSION, 93, crate::history::snapshot::LOSSES),
    (30..=VERSION, 93, crate::history::snapshot::AMENDMENTS),
    (30..=VERSION, 93, crate::history::snapshot::ERASURES),
    (30..=VERSION, 93, crate::history::snapshot::REPLACED),
    (30..=VERSION, 94, contents::snapshot::BEGUN_OBJECTS),
    (31..=VERSION, 95, crate::migration::snapshot::IMPORTS),
    (31..=VERSION, 96, crate::migration::snapshot::PASSWORD_TRIALS),
    (32..=VERSION, 97, integrations::snapshot::PROVISIONED),
    (32..=VERSION, 98, integrations::snapshot::GROUP_MEMBERS),
    (32..=VERSION, 99, integrations::snapshot::USED_ASSERTIONS),
    (34..=VERSION, 100, crate::gate::snapshot::STANDINGS),
    (34..=VERSION, 100, crate::gate::snapshot::DELIVERIES),
    (34..=VERSION, 100, crate::gate::snapshot::FLIGHTS),
    (34..=VERSION, 100, crate::gate::snapshot::VERSIONS),
    (34..=VERSION, 100, crate::gate::snapshot::ADOPTION),
    (34..=VERSION, 100, crate::gate::snapshot::NEXT_TO_EXAMINE),
    (34..=VERSION, 101, transfers::snapshot::RECENT_UPLOADS),
    (35..=VERSION, 102, crate::guards::snapshot::RECENT_LENGTHS),
    (35..=VERSION, 102, crate::guards::snapshot::IMPORTED),
    (35..=VERSION, 102, crate::guards::snapshot::UNREAD_IMPORTS),
    (36..=VERSION, 103, crate::guards::snapshot::RECENT_PREFIXES),
    (36..=VERSION, 103, contents::snapshot::UNREADABLE),
    (37..=VERSION, 104, recovery::snapshot::COUNTER_USES),
    (37..=VERSION, 104, crate::guards::snapshot::PREFIXES),
    (38..=VERSION, 105, crate::migration::snapshot::COPIES),
    (39..=VERSION, 106, crate::reviews::snapshot::ALERTS),
    (39..=VERSION, 107, crate::reviews::snapshot::SIGN_ONS),
    (39..=VERSION, 108, runs::snapshot::WATCHES),
    (39..=VERSION, 109, crate::history::snapshot::OPEN_TRANSFERS),
    (39..=VERSION, 110, crate::history::snapshot::FLAWED_PERIODS),
    (40..=VERSION, 111, members::snapshot::FAILOVERS),
    (41..=VERSION, 112, transfers::snapshot::FAILED_RUNS),
    (43..=VERSION, 113, contents::snapshot::OMITTED_FILES),
];
const PLACES: usize = 114;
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
            of(members::snapshot::MEMBERS),
            of(members::snapshot::LEAVING),
            of(parameters::snapshot::PARAMETERS),
            of(trust::snapshot::AUTHORITIES),
            of(trust::snapshot::CERTIFICATES),
            of(trust::snapshot::ACME_CERTIFICATES),
            of(trust::snapshot::REVOCATIONS),
            of(trust::snapshot::SECRET_ROTATIONS),
            of(routes::snapshot::ROUTES),
            of(routes::snapshot::KIND_ROUTES),
            of(integrations::snapshot::INTEGRATIONS),
        ];
        row_digest(&(), &digests)
            .wrapping_add(of(routes::snapshot::SHARED_ROUTES))
            .wrapping_add(of(members::snapshot::ZONES))
    }

    /// The name of a part whose running digest differs from its rows.
    pub(crate) fn unsound_part(&self) -> Option<&'static str> {
        PARTS.iter().find(|(_, _, part)| !(part.is_sound)(self)).map(|(_, _, part)| part.name)
    }
}
