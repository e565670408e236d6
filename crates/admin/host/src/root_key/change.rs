//! Sets, rotates and removes the root key of an existing node.
//!
//! A change first fetches all keys and plans its steps, and only then writes. The node can start after any step, and the change can be
//! repeated. A running node keeps its local key, which the change only wraps again. A stopped node gets a new local key too.

use std::fs;
use std::path::{Path, PathBuf};

use flotilla_config::{Mismatch, NodeConfig, RootKeySource, replace_root_key, text};
use flotilla_pki::{LocalKeys, RootKey, Store, WrappedKeys};
use serde::Serialize;
use zeroize::Zeroizing;

use super::key_file::PlannedFile;
use super::node_user::NodeUser;
use super::wrapper::{Wrapper, WrappingKey};
use super::{RootKeyError, wait_for_turn};
use crate::data_dir::{DataDir, DataDirError};

/// The requested change.
#[derive(Clone, Debug)]
pub enum RootKeyChange {
    Set(RootKeySource),
    /// A new key from the same source.
    Rotate,
    Remove,
}

/// The state of a node's root key.
#[derive(Clone, Debug, Default, Serialize)]
pub struct RootKeyReport {
    /// The source in words; `None` if the node has no root key.
    pub source: Option<String>,
    /// The key that wraps the cluster secret; `None` while the secret lies in clear text.
    pub key: Option<String>,
    /// Consequences for the operator, and the steps that remain.
    pub notes: Vec<String>,
}

const NOT_YET_WRAPPED: &str = "the cluster secret stays in clear text until the node starts again: restart it";

/// Fetches the root key and checks that it opens the cluster secret. Changes nothing.
pub fn show_root_key(node_file: &Path) -> Result<RootKeyReport, RootKeyError> {
    let (node, _turn) = NodeFolder::open(node_file)?;
    let mut report = RootKeyReport { source: node.source.as_ref().map(ToString::to_string), ..Default::default() };
    match (node.open_current()?, &node.source) {
        (Some((wrapped, keys)), _) => {
            if keys.has_former() || node.store.load_wrapped_keys()?.len() > 1 || node.store.has_clear_secrets() {
                report.notes.push("a change of the root key was interrupted: repeat it".to_owned());
            }
            node.store.with_local_keys(keys).load_secrets()?;
            report.key = Some(wrapped.root_key_name());
        }
        (None, Some(source)) => {
            Wrapper::fetch(source, node.user)?.wrap(&LocalKeys::generate()?)?;
            report.notes.push(NOT_YET_WRAPPED.to_owned());
        }
        (None, None) => {}
    }
    Ok(report)
}

/// Fails as the change would before its first write. Changes nothing.
pub fn check_root_key_change(node_file: &Path, change: &RootKeyChange) -> Result<(), RootKeyError> {
    with_plan(node_file, change, |_, _| Ok(())).map(drop)
}

/// Changes the root key of the node that this node file describes.
pub fn change_root_key(node_file: &Path, change: &RootKeyChange) -> Result<RootKeyReport, RootKeyError> {
    with_plan(node_file, change, Step::carry_out)
}

fn with_plan(
    node_file: &Path,
    change: &RootKeyChange,
    carry_out: fn(&Step, &Store) -> Result<(), RootKeyError>,
) -> Result<RootKeyReport, RootKeyError> {
    let (node, _turn) = NodeFolder::open(node_file)?;
    let lock = match node.dir.lock() {
        Err(DataDirError::Locked { .. }) if !matches!(change, RootKeyChange::Remove) => None,
        lock => Some(lock?),
    };
    let plan = node.plan(change, lock.is_none())?;
    plan.steps.iter().try_for_each(|step| carry_out(step, &node.store))?;
    Ok(plan.report)
}

/// One atomic or repeatable write.
pub(super) enum Step {
    File(PlannedFile),
    WrappedKeys(Vec<WrappedKeys>),
    WrapSecrets(LocalKeys),
    UnwrapSecrets(LocalKeys),
}

impl Step {
    pub(super) fn carry_out(&self, store: &Store) -> Result<(), RootKeyError> {
        match self {
            Self::File(file) => file.write()?,
            Self::WrappedKeys(all) => store.save_wrapped_keys(all)?,
            Self::WrapSecrets(keys) => store.clone().with_local_keys(keys.clone()).wrap_secrets()?,
            Self::UnwrapSecrets(keys) => store.clone().with_local_keys(keys.clone()).unwrap_secrets()?,
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Plan {
    pub(super) steps: Vec<Step>,
    report: RootKeyReport,
}

/// The local key, and the wrapped form from which it was opened.
type OpenedKeys = (WrappedKeys, LocalKeys);

/// A node as its node file describes it.
pub(super) struct NodeFolder {
    node_file: PathBuf,
    dir: DataDir,
    pub(super) store: Store,
    source: Option<RootKeySource>,
    user: NodeUser,
}

impl NodeFolder {
    /// Other changes wait while the returned file is open.
    pub(super) fn open(node_file: &Path) -> Result<(Self, fs::File), RootKeyError> {
        let dir = DataDir::new(NodeConfig::load(node_file)?.node.data_dir);
        let turn = wait_for_turn(&dir)?;
        // The change that held the turn may have rewritten the node file.
        let source = NodeConfig::load(node_file)?.node.root_key;
        let store = Store::existing(dir.pki());
        let user = NodeUser::of_node(node_file, &dir);
        Ok((Self { node_file: node_file.to_owned(), dir, store, source, user }, turn))
    }

    /// Returns `None` if no secret is wrapped.
    fn open_current(&self) -> Result<Option<OpenedKeys>, RootKeyError> {
        if !self.store.has_wrapped_secrets() {
            return Ok(None);
        }
        let source =
            self.source.as_ref().ok_or_else(|| RootKeyError::Unnamed { folder: self.dir.root().to_owned() })?;
        Wrapper::fetch(source, self.user)?.open(&self.store.load_wrapped_keys()?).map(Some)
    }

    pub(super) fn plan(&self, change: &RootKeyChange, is_running: bool) -> Result<Plan, RootKeyError> {
        if !self.store.has_wrapped_secrets() {
            // An unreadable secret may be a wrapped one, whose local key must not be replaced.
            self.store.load_secrets()?;
        }
        let mut plan = Plan::default();
        match change {
            RootKeyChange::Set(source) => self.plan_set(source, is_running, &mut plan)?,
            RootKeyChange::Rotate => self.plan_rotation(is_running, &mut plan)?,
            RootKeyChange::Remove => {
                plan.steps.extend(self.open_current()?.map(|(_, keys)| Step::UnwrapSecrets(keys)));
                let node_file = self.node_file_with(None, &mut plan)?;
                plan.steps.extend(node_file.into_iter().chain([Step::WrappedKeys(Vec::new())]));
            }
        }
        Ok(plan)
    }

    fn plan_set(&self, source: &RootKeySource, is_running: bool, plan: &mut Plan) -> Result<(), RootKeyError> {
        let (new, key_file) = Wrapper::fetch_or_generate(source, self.user)?;
        let has_wrapped_secrets = self.store.has_wrapped_secrets();
        // A key that has only moved opens the folder without its former source.
        let moved = if has_wrapped_secrets { new.open(&self.store.load_wrapped_keys()?).ok() } else { None };
        let current = match moved {
            Some(opened) => {
                plan.report.notes.push("the new source provides the same key as before".to_owned());
                Some(opened)
            }
            None => self.open_current()?,
        };
        if let Some(file) = key_file {
            plan.report.notes.push(format!("{} was created: keep a copy apart from the data", file.path.display()));
            plan.steps.push(Step::File(file));
        }
        let switch = self.node_file_with(Some(source), plan)?;
        self.plan_switch(current.map(|(_, keys)| keys), &new, switch, is_running, plan)
    }

    fn plan_rotation(&self, is_running: bool, plan: &mut Plan) -> Result<(), RootKeyError> {
        let source = self.source.as_ref().ok_or(RootKeyError::Unset)?;
        if matches!(source, RootKeySource::Credential(_) | RootKeySource::Command { .. }) {
            return Err(RootKeyError::NotRotatable { origin: source.to_string() });
        }
        let old = Wrapper::fetch(source, self.user)?;
        let has_wrapped_secrets = self.store.has_wrapped_secrets();
        let opened = if has_wrapped_secrets { Some(old.open(&self.store.load_wrapped_keys()?)?) } else { None };
        let (former, current) = opened.map(|(wrapped, keys)| (wrapped.root_key_name(), keys)).unzip();
        let (RootKeySource::File(path), WrappingKey::Fetched(old_key)) = (source, &old.key) else {
            self.plan_switch(current, &old, None, is_running, plan)?;
            if former.is_some() && former == plan.report.key {
                plan.report.notes.push("Vault has no newer version of the key: rotate it there first".to_owned());
            }
            return Ok(());
        };
        let key = RootKey::generate()?;
        let file = PlannedFile::replacing(path, key.to_text())?;
        let retired = file.sibling(&format!(".retired-{}", old_key.fingerprint()), old_key.to_text());
        plan.report.notes.push(format!("{} has a new key: keep a copy apart from the data", file.path.display()));
        plan.report.notes.push(format!(
            "the former key is in {}: delete it when no copy of the data folder needs it",
            retired.path.display()
        ));
        plan.steps.push(Step::File(retired));
        let new = Wrapper { source: source.clone(), key: WrappingKey::Fetched(key) };
        self.plan_switch(current, &new, Some(Step::File(file)), is_running, plan)
    }

    /// Adds the steps around `switch`, after which the node's source provides the new key.
    fn plan_switch(
        &self,
        current: Option<LocalKeys>,
        new: &Wrapper,
        switch: Option<Step>,
        is_running: bool,
        plan: &mut Plan,
    ) -> Result<(), RootKeyError> {
        let Plan { steps, report } = plan;
        let fresh = LocalKeys::generate()?;
        report.source = Some(new.source.to_string());
        let first = new.wrap(current.as_ref().unwrap_or(&fresh))?;
        let name = first.root_key_name();
        if current.is_some() {
            let mut both = self.store.load_wrapped_keys()?;
            both.push(first.clone());
            steps.push(Step::WrappedKeys(both));
        }
        steps.extend(switch);
        if current.is_none() {
            let note = "older copies of the data folder still reveal the cluster secret: \
                        when all nodes have a root key, change the secret and the data keys";
            report.notes.push(note.to_owned());
        }
        match (current, is_running) {
            (None, true) => {
                report.notes.push(NOT_YET_WRAPPED.to_owned());
                return Ok(());
            }
            (None, false) => steps.extend([Step::WrappedKeys(vec![first]), Step::WrapSecrets(fresh)]),
            (Some(_), true) => {
                steps.push(Step::WrappedKeys(vec![first]));
                let note = "the node is running and keeps its local key: after a suspected leak, stop the node and repeat this";
                report.notes.push(note.to_owned());
            }
            (Some(former), false) => {
                let both = fresh.opening(&former);
                steps.extend([Step::WrappedKeys(vec![new.wrap(&both)?]), Step::WrapSecrets(both)]);
                steps.push(Step::WrappedKeys(vec![new.wrap(&fresh)?]));
            }
        }
        report.key = Some(name);
        Ok(())
    }

    /// The step that names this source in the node file, or `None` if nothing changes.
    fn node_file_with(&self, source: Option<&RootKeySource>, plan: &mut Plan) -> Result<Option<Step>, RootKeyError> {
        if self.source.as_ref() == source {
            return Ok(None);
        }
        if RootKeySource::of_environment(Path::new("")).is_ok_and(|named| named.is_some()) {
            let note =
                "remove the variables FLOTILLA_NODE__ROOT_KEY_… from the node's environment before it starts again";
            plan.report.notes.push(note.to_owned());
        }
        let path = &self.node_file;
        let refused = |mismatch| RootKeyError::NodeFile { path: path.clone(), mismatch };
        let bytes = fs::read(path).map_err(|source| DataDirError::Read { path: path.clone(), source })?;
        let old =
            text::decode(&bytes).map_err(|error| refused(Mismatch::new(error.to_string(), "save it as UTF-8")))?;
        let new = replace_root_key(&old, source).map_err(refused)?;
        Ok(Some(Step::File(PlannedFile::replacing(path, Zeroizing::new(new))?)))
    }
}
