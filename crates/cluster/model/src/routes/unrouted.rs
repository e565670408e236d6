//! Decides whether any of an account's routes takes a file, and explains why none does.

use serde::Deserialize;

use super::action::ActionKind;
use super::conditions::condition_of;
use super::passing_on::{is_flow_old, why_not_passed_on};
use super::route::{Route, Step};
use super::selector::{RouteInput, Selector, file_routes};
use super::shared_route::shared_routes_of;
use crate::NotRouted;
use crate::names::{AccountName, FilePath, KindPattern};
use crate::outcome::Rejection;
use crate::partners::UnroutedFiles;
use crate::state::State;
use crate::text::{matches_pattern, shortened_to};
use crate::transfers::{KnownName, NameScope, Transfer, Undelivered};

/// The reason is stored with each such file.
const REASON_BYTES_MAX: usize = 300;
const ROUTES_DESCRIBED_MAX: usize = 5;

/// How a run reaches a file without a route of its own, the weakest way first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reached {
    /// The run only waits for the file to exist.
    AsTrigger,
    AfterTrigger,
    BySchedule,
}

/// Whether a run is going to put a file into a shared folder.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ShareOutlook {
    /// A condition, a placeholder or an earlier step decides during the run.
    Possible,
    Certain,
}

/// The settings of `select`, `wait-for`, `copy`, `move`, `rename` and `afterwards` that tell which files a route reaches, and where they go.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Reach {
    account: Option<String>,
    folder: Option<String>,
    names: Vec<String>,
    recursive: bool,
    include: bool,
    imported: bool,
    archives: bool,
    pub(super) fetched_before: Option<serde_json::Value>,
    pub(super) older_than: Option<serde_json::Value>,
}

impl Reach {
    pub(super) fn of(settings: &str) -> Self {
        serde_json::from_str(settings).unwrap_or_default()
    }

    /// Whether a file may wait for this `select`. Otherwise it only tidies up.
    pub(super) fn is_awaited(&self) -> bool {
        self.fetched_before.is_none() && !self.archives
    }

    pub(super) fn covers(&self, path: &FilePath, default_folder: &str) -> bool {
        let has_name = |pattern: &String| matches_pattern(&with_wildcards(pattern), path.file_name());
        self.covers_folder(path, default_folder) && (self.names.is_empty() || self.names.iter().any(has_name))
    }

    /// Whether the step searches a subfolder of the folder that has this path. Every folder lies below the top, so that does not count.
    pub(super) fn lies_below_folder_of(&self, path: &FilePath) -> bool {
        let wanted = self.folder.as_deref().unwrap_or_default().trim_matches('/');
        path.folders().last().and_then(|folder| wanted.strip_prefix(folder)).is_some_and(|rest| rest.starts_with('/'))
    }

    pub(super) fn covers_folder(&self, path: &FilePath, default_folder: &str) -> bool {
        let wanted = with_wildcards(self.folder.as_deref().unwrap_or(default_folder).trim_matches('/'));
        if self.recursive {
            std::iter::once("").chain(path.folders()).any(|folder| matches_pattern(&wanted, folder))
        } else {
            matches_pattern(&wanted, path.folders().last().unwrap_or_default())
        }
    }
}

/// Replaces each placeholder with `*`, because its value is known only during a run.
pub fn with_wildcards(template: &str) -> String {
    let mut parts = template.split('{');
    let mut pattern = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        pattern.push('*');
        pattern += part.split_once('}').map_or("", |(_, rest)| rest);
    }
    pattern
}

impl Step {
    pub(crate) fn sharing_of(&self, state: &State, account: &AccountName, path: &FilePath) -> Option<ShareOutlook> {
        let Self::Action { kind, settings } = self else { return None };
        let places = matches!(kind, ActionKind::Copy | ActionKind::Move | ActionKind::Rename | ActionKind::Afterwards);
        if !places && !self.writes_results() {
            return None;
        }
        let template = Reach::of(settings).folder.filter(|_| !self.passes_file_on())?;
        let folder = template.replace("{folder}", path.folders().last().unwrap_or_default());
        let is_new_share = |folder: &str| {
            let target = FilePath::parse(&format!("{}/file", folder.trim_matches('/'))).ok();
            let share = target.and_then(|target| state.share_around(account, &target));
            share.is_some_and(|share| !state.place(account, path.as_str()).is_within(&share))
        };
        let Some((known, _)) = folder.trim_start_matches('/').split_once('{') else {
            return is_new_share(&folder).then_some(ShareOutlook::Certain);
        };
        if known.rsplit_once('/').is_some_and(|(parent, _)| is_new_share(parent)) {
            return Some(ShareOutlook::Certain);
        }

        let mut shared: Vec<_> = state.shares_owned_by(account).iter().map(|one| one.folder.to_string()).collect();
        shared.extend(state.settings_of(account).shared_folders().map(|one| one.name.to_string()));
        shared.iter().any(|one| one.starts_with(known) && is_new_share(one)).then_some(ShareOutlook::Possible)
    }

    /// Whether the step may give a file that lies in a shared folder a second name in a shared folder.
    pub(crate) fn may_copy_within_share(&self, state: &State, account: &AccountName, path: &FilePath) -> bool {
        let Self::Action { kind: ActionKind::Copy, settings } = self else { return false };
        let is_shared = |folder: String| {
            let target = FilePath::parse(&format!("{}/file", folder.trim_matches('/')));
            folder.contains('{') || target.is_ok_and(|target| state.share_around(account, &target).is_some())
        };
        !self.passes_file_on()
            && state.share_around(account, path).is_some()
            && Reach::of(settings).folder.is_none_or(is_shared)
    }

    fn writes_results(&self) -> bool {
        matches!(self.kind(), "compress" | "decompress" | "encrypt" | "decrypt" | "sign" | "verify" | "convert")
    }

    /// The other account into which a `copy`, a `move` or a `rename` puts its files.
    pub(crate) fn receiving_account(&self) -> Option<super::Destination> {
        let Self::Action { kind: ActionKind::Copy | ActionKind::Move | ActionKind::Rename, settings } = self else {
            return None;
        };
        Some(super::Destination { name: Reach::of(settings).account?, is_account: true })
    }

    /// Whether the step gives the file to a site, another account, a program or a webhook. A mail only tells of the file.
    pub fn passes_file_on(&self) -> bool {
        match self {
            Self::Action { kind: ActionKind::Copy | ActionKind::Move | ActionKind::Rename, settings } => {
                Reach::of(settings).account.is_some()
            }
            Self::Action { kind: ActionKind::Notify, .. } => false,
            _ => self.is_delivery(),
        }
    }

    /// [`Self::passes_file_on`] for the rules that release 0.10 applies too. Its nodes overlook `rename`, and all nodes must agree.
    pub(crate) fn passes_file_on_in(&self, state: &State) -> bool {
        self.passes_file_on() && (self.kind() != "rename" || state.formats().has(crate::Feature::DeliveryGate))
    }

    /// Whether the step is a `move`, or a `rename` that acts as one because it names an account.
    pub(crate) fn is_move(&self) -> bool {
        self.kind() == "move" || (self.kind() == "rename" && self.passes_file_on())
    }
}

/// The steps before `on-failure` that pass files on.
pub(crate) fn passing_steps(steps: &[Step]) -> impl Iterator<Item = &Step> {
    steps.iter().take_while(|step| **step != Step::OnFailure).filter(|step| step.passes_file_on())
}

impl Route {
    /// Whether each `select` has `archives`, so that no delivery of the route is the one that a sender waits for.
    pub(crate) fn only_archives(&self) -> bool {
        let mut selections = self.steps.iter().filter_map(|step| match step {
            Step::Action { kind: ActionKind::Select, settings } => Some(settings),
            _ => None,
        });
        let archives = |settings: &String| settings.contains("archives") && Reach::of(settings).archives;
        selections.next().is_some_and(archives) && selections.all(archives)
    }

    /// The condition of the route's `when` step.
    pub fn selector(&self) -> Option<&Selector> {
        if let Some(Step::When { selector, .. }) = self.steps.first() { Some(selector) } else { None }
    }

    /// How a run of this route reaches a file that has not started it. A schedule that only cleans up does not take a file.
    fn reach_of(&self, path: &FilePath, delivers_after: impl Fn(usize) -> bool) -> Option<Reached> {
        (0..self.steps.len()).filter_map(|index| self.reach_of_step(index, path, &delivers_after)).max()
    }

    fn reach_of_step(&self, index: usize, path: &FilePath, delivers_after: impl Fn(usize) -> bool) -> Option<Reached> {
        match &self.steps[index] {
            Step::Action { kind: ActionKind::WaitFor, settings } => {
                let reach = Reach::of(settings);
                // By default, the step looks only beside the files that start the route.
                let is_beside = reach.folder.as_deref().is_none_or(|folder| folder == "{folder}");
                let can_look = !is_beside || self.selector().is_none_or(|selector| selector.matches_folder(path));
                let reached = if reach.include { Reached::AfterTrigger } else { Reached::AsTrigger };
                (can_look && reach.covers(path, "*")).then_some(reached)
            }
            Step::Action { kind: ActionKind::Select, settings } => {
                let reach = Reach::of(settings);
                let takes = reach.is_awaited() && reach.covers(path, "") && delivers_after(index);
                takes.then_some(if self.selector().is_some() { Reached::AfterTrigger } else { Reached::BySchedule })
            }
            _ => None,
        }
    }

    /// The position of the last `wait-for` that adds the files which it finds to the run.
    pub fn last_inclusion(&self) -> Option<usize> {
        self.steps.iter().rposition(
            |step| matches!(step, Step::Action { kind: ActionKind::WaitFor, settings } if Reach::of(settings).include),
        )
    }

    /// Whether a `select` or a `wait-for` finds the file, for whatever purpose but a clean-up.
    pub(crate) fn looks_for(&self, path: &FilePath) -> bool {
        self.reach_of(path, |_| true).is_some() && !self.only_takes_old_files()
    }

    /// One name for each `select` that searches the file's folder, or one above it other than the top.
    pub(crate) fn selected_neighbours(&self, path: &FilePath) -> Vec<FilePath> {
        let mut neighbours = Vec::new();
        for step in &self.steps {
            let Step::Action { kind: ActionKind::Select, settings } = step else { continue };
            let reach = Reach::of(settings);
            let pattern = reach.names.first().map(|name| with_wildcards(name).replace(['*', '?'], "x"));
            let name = pattern.as_deref().unwrap_or(path.file_name());
            let own = path.folders().next().is_none().then(|| name.to_owned());
            let names = path.folders().map(|folder| format!("{folder}/{name}")).chain(own);
            neighbours.extend(names.filter_map(|text| FilePath::parse(&text).ok()).find(|one| reach.covers(one, "")));
        }
        neighbours.retain(|_| !self.only_takes_old_files());
        neighbours
    }

    /// Whether a run of this route may deliver a file that has not started it.
    pub(crate) fn takes(&self, path: &FilePath) -> bool {
        let delivers_after = |index| self.deliveries_after(index).next().is_some();
        self.reach_of(path, delivers_after).is_some_and(|reached| reached != Reached::AsTrigger)
    }

    /// Whether this schedule or trigger's route takes the file, and brings it to a guard that has no condition.
    pub(crate) fn selects_for_guard(&self, path: &FilePath, is_imported: bool) -> bool {
        let takes_imports = |step: &Step| matches!(step, Step::Action { settings, .. } if Reach::of(settings).imported);
        let guards_after = |index: usize| {
            if is_imported && !takes_imports(&self.steps[index]) && self.steps.iter().any(Step::passes_file_on) {
                return false;
            }
            let later = self.steps.iter().enumerate().skip(index + 1);
            let mut own = later.take_while(|(_, step)| step.kind() != "select");
            own.any(|(at, step)| step.kind() == "guard" && condition_of(&self.steps, at).is_none())
        };
        (0..self.steps.len()).any(|index| {
            self.reach_of_step(index, path, |_| true).is_some_and(|reached| reached != Reached::AsTrigger)
                && guards_after(index)
        })
    }

    /// Whether this schedule selects the file, and puts it into a shared folder in which it does not lie yet.
    pub(crate) fn sharing_of(&self, state: &State, account: &AccountName, path: &FilePath) -> Option<ShareOutlook> {
        [ShareOutlook::Certain, ShareOutlook::Possible].into_iter().find(|sharing| {
            self.reach_of(path, |index| self.sharing_after(state, account, path, index) == Some(*sharing))
                == Some(Reached::BySchedule)
        })
    }

    /// Like [`Self::sharing_of`], for a file that the step at `index` has selected.
    pub(super) fn sharing_after(
        &self,
        state: &State,
        account: &AccountName,
        path: &FilePath,
        index: usize,
    ) -> Option<ShareOutlook> {
        let later = self.steps.iter().enumerate().skip(index + 1);
        let own = later.take_while(|(_, step)| step.kind() != "select" && **step != Step::OnFailure);
        let found = own.filter_map(|(at, step)| {
            let is_hidden = step.writes_results() && self.has_work_area();
            let sharing = step.sharing_of(state, account, path).filter(|_| !is_hidden)?;
            // An original that a step has moved is left alone by `afterwards`.
            let may_be_gone = step.is_afterwards() && self.steps[index..at].iter().any(Step::is_move);
            Some(if may_be_gone || condition_of(&self.steps, at).is_some() { ShareOutlook::Possible } else { sharing })
        });
        found.max()
    }

    /// Whether a step passes on the files that the step at `index` has selected.
    pub(crate) fn delivers_after(&self, state: &State, index: usize) -> bool {
        self.deliveries_after(index).any(|step| step.passes_file_on_in(state))
    }

    fn deliveries_after(&self, index: usize) -> impl Iterator<Item = &Step> {
        let later = self.steps.get(index + 1..).unwrap_or_default();
        let end = later.iter().position(|step| step.kind() == "select").unwrap_or(later.len());
        passing_steps(&later[..end])
    }
}

impl Selector {
    /// Such as `*.pgp in /in`. The values of `metadata` are left out, because they can be addresses of other partners.
    fn in_words(&self) -> String {
        let parts = [
            Some(if self.names.is_empty() { "files".to_owned() } else { self.names.join(" or ") }),
            self.regex.as_ref().map(|regex| format!("with a name like {regex}")),
            (!self.folder.is_empty()).then(|| format!("in /{}", self.folder)),
            self.min_bytes.map(|least| format!("of at least {least} bytes")),
            self.max_bytes.map(|most| format!("of at most {most} bytes")),
            self.metadata.first().map(|(key, _)| format!("with a certain {key}")),
            self.window.as_ref().map(|_| "at certain times".to_owned()),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }
}

/// The account's own and shared routes of all kinds, including schedules.
pub fn all_routes_of<'a>(state: &'a State, account: &'a AccountName) -> impl Iterator<Item = &'a Route> {
    let own = state.routes.kind_routes.range((account.clone(), KindPattern::lowest())..);
    let own = own.take_while(move |((owner, _), _)| owner == account).map(|(_, route)| route);
    let shared = shared_routes_of(state, account).map(|(_, row)| &row.route);
    own.chain(state.routes.file_routes.get(account)).chain(shared).map(|route| &**route)
}

/// Why no route takes the file; `None` if one does, or if the file needs none.
pub(crate) fn why_unrouted(state: &State, account: &AccountName, file: &RouteInput<'_>) -> Option<String> {
    explain_unrouted(state, account, file.path, |selector| selector.matches(file))
}

/// The strongest way in which a run of the account reaches a file.
fn reach(state: &State, account: &AccountName, path: &FilePath) -> Option<Reached> {
    let is_old = is_flow_old(state, account);
    let running = all_routes_of(state, account).filter(|route| !is_old || route.passes_on());
    running.filter_map(|route| route.reach_of(path, |index| route.delivers_after(state, index))).max()
}

/// The mark of a file that starts no route, if a run of its account is set up to select it.
pub(crate) fn wait_for_run(state: &State, account: &AccountName, path: &FilePath) -> Option<Undelivered> {
    let reached = reach(state, account, path)?;
    let waits = reached != Reached::AsTrigger && state.owner_of(account, path.as_str()) == *account;
    waits.then_some(Undelivered::AwaitsRun { needs_trigger: reached == Reached::AfterTrigger })
}

/// Like [`why_unrouted`], for a row without an event from a release that did not record the reason.
pub(crate) fn why_never_routed(state: &State, row: &Transfer) -> Option<String> {
    let is_elsewhere = |name: &KnownName| !matches!(&name.place, NameScope::Account(owner) if *owner == row.account);
    // An empty file may only have reserved a name.
    if row.length == 0 || !row.receivers().is_empty() || row.names().iter().any(is_elsewhere) {
        return None;
    }
    explain_unrouted(state, &row.account, &row.path, |_| false)?;
    let today = why_unrouted(state, &row.account, &row.route_input());
    Some(today.unwrap_or_else(|| "no route took the file when it arrived".to_owned()))
}

/// Refuses an upload before its contents arrive, if the account refuses files without a route and no route can take this one. The
/// file is going to have at least `least_bytes`.
pub fn check_routable(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    least_bytes: u64,
) -> Result<(), Rejection> {
    let refuses = state.settings_of(account).unrouted_files() == Some(UnroutedFiles::Refuse);
    if !refuses || crate::parameters::temporary_names(state).contain(path.file_name()) {
        return Ok(());
    }
    let may_match =
        |selector: &Selector| selector.matches_path(path) && selector.max_bytes.is_none_or(|most| least_bytes <= most);
    match explain_unrouted(state, account, path, may_match) {
        Some(reason) => Err(NotRouted { path: path.clone(), reason }.into()),
        None => Ok(()),
    }
}

/// Whether a route would have passed the file on to the old server before the flow moved. Such a file still needs processing.
fn has_resting_route(state: &State, account: &AccountName, takes: impl Fn(&Selector) -> bool) -> bool {
    let routes = all_routes_of(state, account).filter(|route| !route.is_for_visitors());
    crate::legacy::has_gate(state)
        && routes.filter_map(Route::selector).any(|selector| selector.passes_on && takes(selector))
}

/// A file needs no route in a mailbox, in a folder that another account shares, or where another run collects it.
fn explain_unrouted(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    takes: impl Fn(&Selector) -> bool,
) -> Option<String> {
    if let Some(reason) = why_not_passed_on(state, account) {
        return Some(reason);
    }
    let mut others = Vec::new();
    for (_, route) in file_routes(state, account).filter(|(_, route)| !route.is_for_visitors()) {
        others.push(route.selector().filter(|selector| !takes(selector))?);
    }
    let is_mailbox = others.is_empty() && !has_resting_route(state, account, takes);
    if is_mailbox || state.owner_of(account, path.as_str()) != *account || reach(state, account, path).is_some() {
        return None;
    }
    let described: Vec<_> = others.iter().take(ROUTES_DESCRIBED_MAX).map(|selector| selector.in_words()).collect();
    let taken = described.join(", or ");
    let reason = match others.len() {
        0 => "the flow has moved, but only the route to the old server takes the file".to_owned(),
        1 => format!("the route takes only {taken}"),
        count if count == described.len() => format!("the routes take only {taken}"),
        count => format!("none of the {count} routes takes the file; the first ones take {taken}"),
    };
    Some(shortened_to(reason, REASON_BYTES_MAX))
}
