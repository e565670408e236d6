//! The stored tables of the AS2 messages.

use crate::snapshot::{Part, table_part};

pub(crate) const RECEIVED: Part = Part {
    index: |state| state.as2_inbox.rebuild_indexes(),
    ..table_part!(positional, |state| state.as2_inbox.messages)
};
pub(crate) const SENT: Part = Part {
    index: |state| state.as2_outbox.rebuild_indexes(),
    ..table_part!(positional, |state| state.as2_outbox.messages)
};
pub(crate) const ARRIVALS: Part = table_part!(positional, |state| state.as2_inbox.arrivals);
pub(crate) const UNSEEN: Part = table_part!(positional, |state| state.as2_outbox.unseen);
