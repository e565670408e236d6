//! The note about the root key of a new node.

use flotilla_cli::output::remark;
use flotilla_cli::program::root_key_warning;
use flotilla_node::setup::NodeLocation;

/// Tells the operator which key a new node depends on.
pub(super) fn tell(place: &NodeLocation) {
    let Some(source) = &place.root_key else { return };
    remark(&format!("the root key is {source}: the node cannot start without it, so back it up apart from the data"));
    if let Some(warning) = root_key_warning(Some(source), &place.dir) {
        remark(&warning);
    }
}
