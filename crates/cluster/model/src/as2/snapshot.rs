//! The stored tables of the AS2 messages.

use crate::snapshot::{Part, table_part};

pub(crate) const RECEIVED: Part = Part {
    index: |state| state.as2.inbox.rebuild_indexes(),
    ..table_part!(positional, |state| state.as2.inbox.messages)
};
pub(crate) const SENT: Part = Part {
    index: |state| state.as2.outbox.rebuild_indexes(),
    ..table_part!(positional, |state| state.as2.outbox.messages)
};
pub(crate) const ARRIVALS: Part = table_part!(positional, |state| state.as2.inbox.arrivals);
pub(crate) const UNSEEN: Part = table_part!(positional, |state| state.as2.outbox.unseen);
