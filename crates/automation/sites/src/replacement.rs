//! Replaces a file at a server that cannot rename onto it: the old file is moved aside first.
//!
//! Deleting the old file instead would lose it if the rename then failed, and a delayed deletion would hit the delivered file.

use crate::error::{Result, SiteError, found};
use crate::protocol::FileTree;

/// Returns the path of the old file if it stays at the site.
///
/// `is_repeated` means that an earlier attempt's request to move the old file may still arrive. The old file then keeps the name that this
/// request needs, so that the request fails instead of moving the delivered file.
pub(crate) async fn replace_in_steps(
    tree: &dyn FileTree,
    from: &str,
    to: &str,
    is_repeated: bool,
) -> Result<Option<String>> {
    let aside = format!("{from}{}", tree.temporary_suffix());
    let mut moved = found(tree.rename(to, &aside, false).await);
    // An earlier attempt has moved a file aside, and the partner has used the name again.
    if matches!(moved, Err(SiteError::Exists(_))) {
        tree.remove(&aside).await?;
        moved = found(tree.rename(to, &aside, false).await);
    }
    let is_moved = moved?.is_some();
    let Err(error) = tree.rename(from, to, false).await else {
        let is_left_behind = is_moved && (is_repeated || tree.remove(&aside).await.is_err());
        return Ok(is_left_behind.then_some(aside));
    };
    // After an interruption, the name may belong to the new file.
    let may_restore = !matches!(error, SiteError::Interrupted(_));
    if !is_moved || (may_restore && tree.rename(&aside, to, false).await.is_ok()) {
        return Err(error);
    }
    Err(SiteError::Interrupted(format!(
        "the replacement of {to:?} has failed ({error}); its old contents may be in {aside:?}"
    )))
}
