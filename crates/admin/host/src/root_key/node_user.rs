//! Limits a command that root runs for a node of another user. That user can edit the node file, and must not gain root's rights through
//! the program or the files that it names. The same limits show early whether the node itself will be able to fetch its key.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::data_dir::DataDir;

/// The user and group that the node runs as, if this process acts as root on their behalf.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeUser(pub(super) Option<(u32, u32)>);

impl NodeUser {
    /// The node runs as the user of this process.
    pub(super) const THIS: Self = Self(None);

    /// The first owner of these paths that is not root.
    pub(super) fn of(paths: &[&Path]) -> Self {
        let mut owners = paths.iter().filter_map(|path| path.metadata().ok()).map(|found| (found.uid(), found.gid()));
        Self(owners.find(|(user, _)| *user != 0).filter(|_| rustix::process::geteuid().is_root()))
    }

    pub(super) fn of_node(node_file: &Path, dir: &DataDir) -> Self {
        let node_file = std::path::absolute(node_file).unwrap_or_else(|_| node_file.to_owned());
        Self::of(&[dir.root(), &node_file, node_file.parent().unwrap_or(&node_file)])
    }

    pub(super) fn may_read(self, file: &Metadata) -> bool {
        self.0.is_none_or(|(user, group)| file.uid() == user || (file.gid() == group && file.mode() & 0o040 != 0))
    }
}
