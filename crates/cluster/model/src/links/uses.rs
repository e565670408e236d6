//! The uses of a link. Each guest's session is one use. After the last one, nobody can enter, but open sessions continue.

use crate::grants::Grant;

impl Grant {
    /// Whether each guest's session counts as a use. Only a link needs a mailed code, so a mail scanner could use other grants up.
    pub(crate) fn is_used_by_entering(&self) -> bool {
        self.purpose.needs_code()
    }

    /// Call this when a guest enters. The state machine counts, so that no two nodes can both allow the last use.
    pub(crate) fn count_entry(&mut self) {
        self.uses = self.uses.saturating_add(self.is_used_by_entering().into());
    }

    /// `None` if there is no limit.
    pub fn uses_left(&self) -> Option<u32> {
        self.uses_max.map(|most| most.saturating_sub(self.uses))
    }
}
