//! The outcomes of files, and the answers and mails that report them. See `docs/design/answers.md`.
//!
//! | file | subject |
//! |---|---|
//! | `watch` | the row of a file whose outcome somebody expects |
//! | `facts` | the facts that runs leave in that row |
//! | `settling` | the outcome that follows from the facts |
//! | `answers` | routes that answer with a file, and their events |
//! | `mails` | the mail that follows one about a hold or a failure |
//! | `answer_notices` | the same mail about a held or failed answer |
//! | `corrections`, `shared_links` | the outcome after a late AS2 refusal, or after links that nobody has used |
//! | `successors` | the outcome in the account to which a file was published |
//! | `receivers` | the news from such accounts, for the reconciliation |
//! | `open_parts` | the parts of an archive that still wait, and that a rejection of another part stops |
//! | `late` | the rows of an old site in a restore of late files |

mod answer_notices;
mod answers;
mod corrections;
mod facts;
mod late;
mod mails;
mod open_parts;
mod receivers;
mod settling;
mod shared_links;
mod successors;
mod watch;

pub use crate::routes::is_answer_route;
pub use answer_notices::AnswerEnd;
pub use answers::{AnswerFacts, answers_among_work};
pub(crate) use answers::{
    check_no_rejection_underway, current_answer_route, hold_after_rejection, hold_inherited_answers, watch_arrival,
};
pub(crate) use corrections::note_late_refusal;
pub(crate) use facts::{
    awaits_outcome, note_download_by_owner, note_end, note_outdated, note_place, note_restart, note_selection,
    note_trouble,
};
pub(crate) use late::LateWatchContext;
pub use mails::{ClosingMail, NotifiedPerson, reported_transfers};
pub(crate) use mails::{is_closing_mail, note_mail};
pub(crate) use open_parts::check_no_stopped_copies;
pub use open_parts::{
    has_missed_receiver, has_refused_file, has_untracked_parts, may_have_arrived, other_open_parts, stopped_parts,
    waiting_parts,
};
pub(crate) use receivers::{HANDOVERS_MAX, OnwardNews, OnwardWork};
pub(crate) use settling::{settle, settle_soon};
pub(crate) use shared_links::{note_link_download, note_link_end, note_links};
pub use watch::FileOutcome;
pub(crate) use watch::{OutcomeKey, OutcomeWatch, watches_of};
