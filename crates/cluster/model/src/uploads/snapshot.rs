//! The stored tables of the multipart uploads.

use crate::snapshot::{Part, table_part};
use crate::state::State;

pub(crate) const UPLOADS: Part = Part { index: index_uploads, ..table_part!(positional, |state| state.uploads.rows) };

fn index_uploads(state: &mut State) {
    for ((account, id), upload) in state.uploads.rows.iter() {
        state.uploads.expiries.insert((upload.expires_ms, account.clone(), *id));
        if let Some(blob) = upload.replaced() {
            state.uploads.attempts_by_replaced.insert((blob, account.clone(), *id));
        }
        if !upload.parts.is_empty() {
            *state.uploads.bytes_by_account.get_or_default(account) += upload.parts_bytes();
        }
    }
}
