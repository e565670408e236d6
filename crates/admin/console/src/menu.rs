//! The menu. An entry stands for one or more pages, which are the tabs of each other.

use super::{DELEGATES_QUEUE_PATH, Frame, QUEUE_PATH, START_PATH};

/// The subject of a page. It selects the menu entry, and the page of the manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Section {
    Overview,
    Files,
    Attention,
    ExpectedFiles,
    Queue,
    Activity,
    Statistics,
    Report,
    Reconciliation,
    Accounts,
    Routes,
    Schedules,
    Sites,
    Keys,
    As2,
    Quarantine,
    Expiry,
    Access,
    Migration,
    Links,
    Archive,
    Nodes,
    Certificates,
    Parameters,
    Integrations,
    Setup,
    Audit,
    Log,
    Doctor,
    Administrators,
    Approvals,
    Api,
    Manual,
    /// Pages that are not in the menu.
    Own,
}

/// The visitors who are offered a page.
#[derive(Clone, Copy)]
enum Audience {
    Everybody,
    /// Everybody but delegates, who may not see the rest of the cluster.
    Staff,
    Operators,
    Administrators,
    Delegates,
}

/// Section, address, name and audience.
pub(super) struct Tab(Section, pub(super) &'static str, pub(super) &'static str, Audience);

/// The heading above the entry, if any; its name; its pages.
struct Entry(&'static str, &'static str, &'static [Tab]);

const TO_DO: &str = "To do";

#[rustfmt::skip]
const MENU: &[Entry] = &[
    Entry("", "Overview", &[Tab(Section::Overview, START_PATH, "Overview", Audience::Staff)]),
    Entry("", TO_DO, &[
        Tab(Section::Attention, "/console/attention", "Needs attention", Audience::Everybody),
        Tab(Section::Approvals, "/console/approvals", "Approvals", Audience::Everybody),
        Tab(Section::ExpectedFiles, "/console/expected-files", "Expected files", Audience::Everybody),
        Tab(Section::Quarantine, "/console/quarantine", "Quarantine", Audience::Administrators),
    ]),
    Entry("", "Files", &[
        Tab(Section::Files, "/console/files", "Transfer log", Audience::Everybody),
        Tab(Section::Archive, "/console/archive", "Archive", Audience::Everybody),
        Tab(Section::Queue, QUEUE_PATH, "Event queue", Audience::Staff),
        Tab(Section::Queue, DELEGATES_QUEUE_PATH, "Events", Audience::Delegates),
        Tab(Section::Activity, "/console/activity", "Partner activity", Audience::Everybody),
        Tab(Section::Activity, "/console/connections", "Connections", Audience::Everybody),
        Tab(Section::Links, "/console/links", "Links", Audience::Everybody),
    ]),
    Entry("", "Reports", &[
        Tab(Section::Statistics, "/console/statistics", "Statistics", Audience::Everybody),
        Tab(Section::Reconciliation, "/console/reconciliation", "Reconciliation", Audience::Everybody),
        Tab(Section::Report, "/console/report", "Monthly report", Audience::Everybody),
        Tab(Section::Access, "/console/access", "Access review", Audience::Everybody),
        Tab(Section::Expiry, "/console/expiry", "Expiry", Audience::Everybody),
        Tab(Section::Migration, "/console/migration", "Migration", Audience::Everybody),
    ]),
    Entry("Set up", "Partners", &[
        Tab(Section::Accounts, "/console/accounts", "Partners", Audience::Everybody),
        Tab(Section::Accounts, "/console/groups", "Groups", Audience::Staff),
        Tab(Section::As2, "/console/as2", "AS2", Audience::Staff),
    ]),
    Entry("", "Routes and schedules", &[
        Tab(Section::Routes, "/console/routes", "Routes", Audience::Everybody),
        Tab(Section::Schedules, "/console/schedules", "Schedules", Audience::Everybody),
    ]),
    Entry("", "Sites", &[Tab(Section::Sites, "/console/sites", "Sites", Audience::Staff)]),
    Entry("", "Keys and certificates", &[
        Tab(Section::Keys, "/console/keys", "OpenPGP keys", Audience::Staff),
        Tab(Section::Certificates, "/console/certificates", "Certificates", Audience::Staff),
        Tab(Section::Certificates, "/console/host-keys", "SSH host keys", Audience::Staff),
    ]),
    Entry("System", "Cluster", &[
        Tab(Section::Nodes, "/console/cluster", "Nodes", Audience::Staff),
        Tab(Section::Nodes, "/console/backup", "Backup", Audience::Staff),
        Tab(Section::Doctor, "/console/doctor", "Diagnostics", Audience::Operators),
        Tab(Section::Setup, "/console/setup", "Set-up checklist", Audience::Staff),
    ]),
    Entry("", "Settings", &[
        Tab(Section::Parameters, "/console/parameters", "Configuration", Audience::Staff),
        Tab(Section::Integrations, "/console/integrations", "Integrations", Audience::Staff),
        Tab(Section::Api, "/api/v2.0/", "REST interface", Audience::Staff),
    ]),
    Entry("", "Administrators", &[Tab(Section::Administrators, "/console/administrators", "Administrators", Audience::Staff)]),
    Entry("", "Logs", &[
        Tab(Section::Audit, "/console/audit", "Audit log", Audience::Staff),
        Tab(Section::Log, "/console/log", "Server log", Audience::Staff),
    ]),
    Entry("", "Manual", &[Tab(Section::Manual, "/manual/", "Manual", Audience::Everybody)]),
];

/// All pages of the menu, regardless of the role.
pub(super) fn all_tabs() -> impl Iterator<Item = &'static Tab> {
    MENU.iter().flat_map(|entry| entry.2)
}

/// The page of the menu that a path lies below.
pub(super) fn page_above(path: &str) -> Option<&'static str> {
    let is_above =
        |address: &&str| path.strip_prefix(*address).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    all_tabs().map(|tab| tab.1).find(is_above)
}

/// A link of the menu, or a tab.
pub(super) struct MenuLink {
    pub(super) name: &'static str,
    pub(super) address: &'static str,
    pub(super) is_current: bool,
    /// The name under which the script updates a count, and the count.
    pub(super) count: Option<(&'static str, u64)>,
}

impl Frame {
    pub(super) fn offers(&self, tab: &Tab) -> bool {
        match tab.3 {
            Audience::Everybody => tab.0 != Section::Approvals || !self.is_delegate || self.has_four_eyes,
            Audience::Staff => !self.is_delegate,
            Audience::Operators => !self.is_delegate && self.may_operate,
            Audience::Administrators => self.may_administer,
            Audience::Delegates => self.is_delegate,
        }
    }

    /// The visitor's entries, under their headings.
    pub(super) fn menu(&self) -> Vec<(&'static str, Vec<MenuLink>)> {
        let mut groups: Vec<(&'static str, Vec<MenuLink>)> = Vec::new();
        for &Entry(heading, name, tabs) in MENU {
            if groups.is_empty() || !heading.is_empty() {
                groups.push((heading, Vec::new()));
            }
            // The entry leads to a page that has something to do, if there is one.
            let offered = || tabs.iter().filter(|tab| self.offers(tab));
            let first = offered().find(|tab| self.count_of(tab).is_some_and(|(_, count)| count > 0));
            if let Some((tab, (_, links))) = first.or_else(|| offered().next()).zip(groups.last_mut()) {
                let count = (name == TO_DO).then_some(("all", self.attention + self.approvals));
                let is_current = tabs.iter().any(|tab| tab.0 == self.section);
                links.push(MenuLink { name, address: tab.1, is_current, count });
            }
        }
        // A delegate has only the manual in the last group.
        if let Some((heading, _)) = groups.last_mut().filter(|(_, links)| links.len() == 1) {
            *heading = "Help";
        }
        groups
    }

    /// The pages of this page's entry. A page below one of them has a path to its list instead.
    pub(super) fn tabs(&self) -> Vec<MenuLink> {
        let path = self.path.trim_end_matches("/identities");
        let offered = |entry: &Entry| entry.2.iter().filter(|tab| self.offers(tab)).collect::<Vec<_>>();
        let tabs = MENU.iter().map(offered).find(|tabs| tabs.len() > 1 && tabs.iter().any(|tab| tab.1 == path));
        let link =
            |tab: &Tab| MenuLink { name: tab.2, address: tab.1, is_current: tab.1 == path, count: self.count_of(tab) };
        tabs.unwrap_or_default().into_iter().map(link).collect()
    }

    fn count_of(&self, tab: &Tab) -> Option<(&'static str, u64)> {
        match tab.0 {
            Section::Attention => Some(("attention", self.attention)),
            Section::Approvals => Some(("approvals", self.approvals)),
            _ => None,
        }
    }
}
