//! The rejections that concern runs of routes.

use serde::{Deserialize, Serialize};

use crate::EventId;

/// A rejection that concerns runs of routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RunRejection {
    #[error("event {event} has no file to publish")]
    NoFile { event: EventId },
    #[error("a route run can work on at most {limit} files")]
    TooManyFiles { limit: u64 },
    #[error(
        "the paths of a run can have at most {names} components and {bytes} bytes in total: use fewer files or shorter paths"
    )]
    RunPathsTooLong { names: u64, bytes: u64 },
    #[error("no route applies to event {event} now: set one, or retry the event with its own steps")]
    NoCurrentRoute { event: EventId },
    #[error(
        "the route has changed before the failed step of event {event}, and starting again would repeat the delivery of step {number}: \
         retry the event with its own steps or with the remaining ones, or resubmit its transfer"
    )]
    WouldDeliverAgain { event: EventId, number: u64 },
    #[error("the routes of {accounts} form a loop: change one of them, and retry with the current route")]
    PublishLoop { accounts: String },
    #[error("a file can start the route of a receiver at most {limit} times: check these routes for a loop")]
    TooManyPublications { limit: u64 },
    #[error(
        "event {event} has already delivered its file, or a part of it, to {destination}: leave that destination out, retry with the current route to send only the rest, or resubmit the transfer to send everything again"
    )]
    AlreadyDelivered { event: EventId, destination: String },
    #[error(
        "the files of event {run} were made by an earlier version of step {number}: retry that event with --step, \
         giving the current steps and only the destinations that lack the files"
    )]
    OutdatedResults { run: EventId, number: u64 },
    #[error(
        "event {event} has delivered files under the step's former name or folder, so its trigger or commands would name \
         files that the partner lacks: keep the name and the folder until the retry has ended"
    )]
    SentUnderOtherName { event: EventId },
}
