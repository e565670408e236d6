//! The rights on folders that were taken away by hand, and that a plan gives back.
//!
//! Rules, declared folders and groups decide a right together, so no field can be judged alone. This module compares the rights in force.

use std::collections::{BTreeMap, BTreeSet};

use super::ManualChange;
use super::fields::{GROUP_ORDER, short_digest};
use super::item::ConfigurationItem;
use super::review::{OverwrittenChange, author_of};
use crate::configuration::access::{Rule, SetRule};
use crate::names::{FilePath, GroupName};
use crate::partners::{AccountSettings, DeclaredFolder, FolderDirection, FolderRights, Right, StoredSetting};
use crate::state::State;

const RIGHTS: &str = "rights";
const FOLDERS: &str = "folders";
/// The paths of the declared folders. The entries of `folders` are digests, which cannot tell what a removal has closed.
pub(super) const FOLDER_PATHS: &str = "folders.entries";
const GROUPS: &str = "groups";

/// Whether the field decides nothing but rights on folders.
pub(super) fn holds_rights(field: &str) -> bool {
    matches!(field, RIGHTS | FOLDERS | FOLDER_PATHS)
}

fn entry_of(path: &str, right: Right) -> String {
    short_digest(format!("{path}={}", right.name()))
}

/// The folder's entries in the field `folders`, one for each of its rights.
pub(super) fn entries_of(folder: &DeclaredFolder) -> impl Iterator<Item = String> {
    folder.direction.rights().iter().map(|right| entry_of(folder.path.as_str(), *right))
}

/// The settings of one account, login or group that bear on rights.
#[derive(Clone, Default, PartialEq)]
struct Layer {
    rules: Vec<FolderRights>,
    folders: BTreeMap<FilePath, FolderDirection>,
    groups: Vec<GroupName>,
}

impl Layer {
    fn of(state: &State, item: &ConfigurationItem) -> Option<Self> {
        let own = AccountSettings::own(match item {
            ConfigurationItem::Account(name) => &state.partners.login_row(name)?.settings,
            ConfigurationItem::Group(name) => &state.partners.groups().get(name)?.settings,
            _ => return None,
        });
        let folders = own.folders().map(|folder| (folder.path.clone(), folder.direction)).collect();
        Some(Self { rules: own.rights().to_vec(), folders, groups: own.groups().to_vec() })
    }

    /// Restores only the declared folders among `paths`.
    fn undo(&mut self, change: &ManualChange, paths: &BTreeSet<FilePath>) {
        match change.field.as_str() {
            RIGHTS => self.rules = serde_json::from_value(change.former.clone()).unwrap_or_default(),
            FOLDERS => paths.iter().for_each(|path| self.undo_declaration(change, path)),
            GROUPS => {
                self.groups.retain(|group| !change.joined.iter().any(|name| name == group.as_str()));
                self.groups.extend(change.left.iter().filter_map(|name| GroupName::parse(name).ok()));
            }
            _ => {
                let order: Vec<GroupName> = serde_json::from_value(change.former.clone()).unwrap_or_default();
                self.groups.sort_by_key(|group| order.iter().position(|other| other == group).unwrap_or(usize::MAX));
            }
        }
    }

    fn undo_declaration(&mut self, change: &ManualChange, path: &FilePath) {
        let current = self.folders.remove(path).map(FolderDirection::rights).unwrap_or_default();
        let had = |right: Right| {
            let entry = entry_of(path.as_str(), right);
            change.left.contains(&entry) || (current.contains(&right) && !change.joined.contains(&entry))
        };
        let signs = [
            (Right::Delete, FolderDirection::Both),
            (Right::Write, FolderDirection::Send),
            (Right::Read, FolderDirection::Collect),
        ];
        if let Some((_, direction)) = signs.into_iter().find(|(right, _)| had(*right)) {
            self.folders.insert(path.clone(), direction);
        }
    }
}

/// The layers of a state, of which some are replaced.
#[derive(Clone)]
struct Layers<'a> {
    state: &'a State,
    replaced: BTreeMap<ConfigurationItem, Layer>,
}

impl<'a> Layers<'a> {
    fn of(state: &'a State) -> Self {
        Self { state, replaced: BTreeMap::new() }
    }

    fn get(&self, item: &ConfigurationItem) -> Layer {
        self.replaced.get(item).cloned().or_else(|| Layer::of(self.state, item)).unwrap_or_default()
    }

    fn take_from(&mut self, other: &State, item: &ConfigurationItem) {
        self.replaced.insert(item.clone(), Layer::of(other, item).unwrap_or_default());
    }

    /// The subject, and then its groups.
    fn sources(&self, subject: &ConfigurationItem) -> Vec<ConfigurationItem> {
        let groups = self.get(subject).groups.into_iter().map(ConfigurationItem::Group);
        std::iter::once(subject.clone()).chain(groups).collect()
    }

    fn in_force(&self, subject: &ConfigurationItem) -> RightsInForce {
        let layers: Vec<Layer> = self.sources(subject).iter().map(|item| self.get(item)).collect();
        let rules = layers.iter().map(|layer| &layer.rules).find(|rules| !rules.is_empty());
        let folders = layers.iter().flat_map(|layer| &layer.folders).map(|(path, direction)| DeclaredFolder {
            path: path.clone(),
            direction: *direction,
            title: String::new(),
            names: Vec::new(),
        });
        let merged =
            [StoredSetting::Rights(rules.cloned().unwrap_or_default()), StoredSetting::Folders(folders.collect())];
        let rules = AccountSettings::own(&merged).rules();
        let rules = rules.map(|rule| FolderRights { folder: rule.folder.to_owned(), rights: rule.rights.to_vec() });
        RightsInForce::new(rules.collect())
    }
}

/// One list of rules that decides all rights of a subject.
pub(super) struct RightsInForce([StoredSetting; 1]);

impl RightsInForce {
    pub(super) fn new(rules: Vec<FolderRights>) -> Self {
        Self([StoredSetting::Rights(rules)])
    }

    fn rules(&self) -> &[FolderRights] {
        AccountSettings::own(&self.0).rights()
    }

    fn allows(&self, right: Right, path: &str) -> bool {
        AccountSettings::own(&self.0).allows(right, path)
    }

    /// Rights differ only from one of these folders to another.
    fn folders(&self) -> impl Iterator<Item = &str> {
        self.rules().iter().map(|rule| rule.folder.as_str()).chain([""])
    }

    fn nearest_rule(&self, path: &str) -> Option<&FolderRights> {
        self.rules().iter().filter(|rule| rule.covers(path)).max_by_key(|rule| rule.folder.len())
    }

    pub(super) fn grants_more_than(&self, other: &Self) -> bool {
        let is_gained =
            |folder| Right::ALL.into_iter().any(|one| self.allows(one, folder) && !other.allows(one, folder));
        self.folders().chain(other.folders()).any(is_gained)
    }
}

/// The rights of one subject around the change of one item.
struct PlannedRights {
    current: RightsInForce,
    /// A plan is taken as a sequence, so that exactly one of its items opens a folder: the account, and then its groups.
    before_item: RightsInForce,
    after_item: RightsInForce,
    wanted: RightsInForce,
}

impl PlannedRights {
    fn of(before: &State, after: &State, item: &ConfigurationItem, subject: &ConfigurationItem) -> Self {
        let mut layers = Layers::of(before);
        let current = layers.in_force(subject);
        let sequence = Layers::of(after).sources(subject);
        sequence.iter().take_while(|source| *source != item).for_each(|source| layers.take_from(after, source));
        let before_item = layers.in_force(subject);
        layers.take_from(after, item);
        Self { current, before_item, after_item: layers.in_force(subject), wanted: Layers::of(after).in_force(subject) }
    }

    fn folders(&self) -> impl Iterator<Item = &str> {
        [&self.current, &self.before_item, &self.after_item, &self.wanted].into_iter().flat_map(RightsInForce::folders)
    }

    fn opens(&self, right: Right, path: &str) -> bool {
        [&self.after_item, &self.wanted].iter().all(|rights| rights.allows(right, path))
            && ![&self.current, &self.before_item].iter().any(|rights| rights.allows(right, path))
    }

    /// A file has seen a restriction if it keeps that rule, and only adds a new one below it that covers no removed rule.
    fn builds_on_restriction(&self, former: &RightsInForce, path: &str) -> bool {
        let is_new = |added: &FolderRights| former.nearest_rule(path).is_none_or(|rule| !added.covers(&rule.folder));
        self.current.nearest_rule(path).is_some_and(|rule| self.wanted.rules().contains(rule))
            && self.wanted.nearest_rule(path).is_some_and(is_new)
    }

    fn gives_back(&self, former: &RightsInForce) -> bool {
        self.folders().chain(former.folders()).any(|path| {
            Right::ALL.into_iter().any(|right| former.allows(right, path) && self.opens(right, path))
                && !self.builds_on_restriction(former, path)
        })
    }
}

/// A change by hand that took a right away from `subject`, which the plan gives back.
pub(super) struct ReturnedRight<'a> {
    subject: ConfigurationItem,
    /// The item that was changed by hand: the subject, or one of its groups.
    pub(super) source: ConfigurationItem,
    pub(super) change: &'a ManualChange,
}

/// The changes by hand that bear on a subject's rights, newest first, with their item, and those of one command together.
type History<'a> = Vec<(ConfigurationItem, Vec<&'a ManualChange>)>;

fn history_of<'a>(state: &'a State, subject: &ConfigurationItem, with_groups: bool) -> History<'a> {
    let counts = |change: &&ManualChange| match change.field.as_str() {
        RIGHTS | FOLDERS => true,
        GROUPS | GROUP_ORDER => with_groups,
        _ => false,
    };
    let mut commands = History::new();
    for source in Layers::of(state).sources(subject) {
        let changes = state.configuration.changes_by_hand(&source).iter().rev();
        for change in changes.filter(counts) {
            let is_beside = |other: &&ManualChange| other.at_ms == change.at_ms && other.field != change.field;
            match commands.last_mut().filter(|(item, others)| *item == source && others.iter().all(is_beside)) {
                Some((_, others)) => others.push(change),
                None => commands.push((source.clone(), vec![change])),
            }
        }
    }
    commands.sort_by_key(|(_, changes)| std::cmp::Reverse(changes[0].at_ms));
    commands
}

/// The paths at which a change by hand may have declared or removed a folder. Release 0.10 has not recorded them.
fn declarable_paths(before: &State, subject: &ConfigurationItem, planned: &PlannedRights) -> BTreeSet<FilePath> {
    let layers = Layers::of(before);
    let sources = layers.sources(subject);
    let changes = sources.iter().flat_map(|source| before.configuration.changes_by_hand(source));
    let removed = changes.filter(|change| change.field == FOLDER_PATHS).flat_map(|change| &change.left);
    let named = planned.folders().chain(removed.map(String::as_str));
    let declared = sources.iter().flat_map(|source| layers.get(source).folders.into_keys());
    named.filter_map(|path| FilePath::parse(path).ok()).chain(declared).collect()
}

/// Whether the change of `item` takes the subject away from the groups that decide its rights. Otherwise a membership that was made by
/// hand still holds, and only brings the group's new rights.
fn reverses_membership(before: &State, after: &State, item: &ConfigurationItem, subject: &ConfigurationItem) -> bool {
    let [before, after] = [before, after].map(Layers::of);
    if item == subject {
        return before.get(subject).groups != after.get(subject).groups;
    }
    let source_of_rules =
        |layers: &Layers<'_>| layers.sources(subject).into_iter().find(|one| !layers.get(one).rules.is_empty());
    source_of_rules(&before).is_some_and(|former| former != *item) && source_of_rules(&after).as_ref() == Some(item)
}

fn returned_to<'a>(
    before: &'a State,
    after: &State,
    item: &ConfigurationItem,
    subject: ConfigurationItem,
    history: History<'a>,
) -> Option<ReturnedRight<'a>> {
    let planned = PlannedRights::of(before, after, item, &subject);
    if !planned.wanted.grants_more_than(&planned.current) {
        return None;
    }
    let paths = declarable_paths(before, &subject, &planned);
    let mut layers = Layers::of(before);
    for (source, changes) in history {
        let mut layer = layers.get(&source);
        changes.iter().for_each(|change| layer.undo(change, &paths));
        layers.replaced.insert(source.clone(), layer);
        if planned.gives_back(&layers.in_force(&subject)) {
            return Some(ReturnedRight { subject, source, change: changes[0] });
        }
    }
    None
}

/// The item and, if it is a group, its members. Empty unless the plan changes the item's part in their rights.
fn subjects_of(before: &State, after: &State, item: &ConfigurationItem) -> Vec<ConfigurationItem> {
    let is_changed = Layer::of(after, item).is_some_and(|wanted| wanted != Layer::of(before, item).unwrap_or_default());
    let mut subjects = Vec::from_iter(is_changed.then(|| item.clone()));
    if let ConfigurationItem::Group(group) = item
        && is_changed
    {
        subjects.extend(after.partners.accounts_in(group).cloned().map(ConfigurationItem::Account));
    }
    subjects
}

/// A right that the plan's change of `item` gives back to the item or to one of its members.
pub(super) fn returned_right<'a>(
    before: &'a State,
    after: &State,
    item: &ConfigurationItem,
) -> Option<ReturnedRight<'a>> {
    let mut examined = BTreeSet::new();
    subjects_of(before, after, item).into_iter().find_map(|subject| {
        let history = history_of(before, &subject, reverses_membership(before, after, item, &subject));
        // Most members have nothing but their groups, and so the same rights.
        let layers = [before, after].map(|state| Layer::of(state, &subject).unwrap_or_default());
        let only_inherits = subject != *item
            && layers.iter().all(|layer| layer.rules.is_empty() && layer.folders.is_empty())
            && history.iter().all(|(source, _)| *source != subject);
        if history.is_empty() || (only_inherits && !examined.insert(layers.map(|layer| layer.groups))) {
            return None;
        }
        returned_to(before, after, item, subject, history)
    })
}

/// The changes by hand that [`returned_right`] has to know. The state machine compares only these, because a comparison of paths
/// depends on the version of Unicode.
pub(super) fn changes_of_rights<'a>(
    before: &'a State,
    after: &State,
    item: &ConfigurationItem,
) -> impl Iterator<Item = (ConfigurationItem, &'a ManualChange)> + use<'a> {
    let layers = Layers::of(before);
    let sources: BTreeSet<_> = subjects_of(before, after, item).iter().flat_map(|one| layers.sources(one)).collect();
    sources.into_iter().flat_map(|source| {
        let changes = before.configuration.changes_by_hand(&source).iter().filter(|change| holds_rights(&change.field));
        changes.map(move |change| (source.clone(), change))
    })
}

impl ReturnedRight<'_> {
    /// `item` is the item whose change gives the right back.
    pub(super) fn describe(&self, item: &ConfigurationItem) -> OverwrittenChange {
        use ConfigurationItem::{Account, Group};
        let narrowing = match self.change.field.as_str() {
            RIGHTS => Rule::Rights.in_words(RIGHTS),
            FOLDERS if self.change.left.is_empty() => "a folder was declared with fewer rights".to_owned(),
            FOLDERS => SetRule::in_words(&self.source, FOLDERS, &[]),
            _ => SetRule::in_words(&self.source, GROUPS, &[]),
        };
        let change = match (&self.subject, &self.source) {
            _ if self.source == *item => narrowing,
            (subject, Group(group)) if subject == item => {
                format!("it would escape the group {group}, where {narrowing}")
            }
            (Account(member), Group(group)) => {
                format!("its member {member} would escape the group {group}, where {narrowing}")
            }
            (Account(member), _) => format!("its member {member} would regain a right, although {narrowing}"),
            _ => narrowing,
        };
        OverwrittenChange { change, author: author_of(self.change), is_emergency: true }
    }
}
