//! The frame around every page.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use askama::Template;
use flotilla_model::PasswordExpiry;

use super::assets::{ASSETS, Assets};
use super::health::Health;
use super::refusal::html;
use super::{DELEGATES_QUEUE_PATH, DELEGATES_START_PATH, QUEUE_PATH, START_PATH};

/// The menu entry that a page belongs to.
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
    Accounts,
    Routes,
    Schedules,
    Sites,
    As2,
    Quarantine,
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
    /// Pages that are not in the menu.
    Own,
}

/// The menu entries in display order, by group.
pub(super) const MENU: [(&str, &[Entry]); 6] = [
    ("", &[Entry(Section::Overview, START_PATH, "Overview")]),
    (
        "Transfers",
        &[
            Entry(Section::Files, "/console/files", "File tracking"),
            Entry(Section::ExpectedFiles, "/console/expected-files", "Expected files"),
            Entry(Section::Attention, "/console/attention", "Needs attention"),
            Entry(Section::Quarantine, "/console/quarantine", "Quarantine"),
            Entry(Section::Archive, "/console/archive", "Archive"),
            Entry(Section::Queue, QUEUE_PATH, "Event queue"),
            Entry(Section::Activity, "/console/activity", "Partner activity"),
            Entry(Section::Statistics, "/console/statistics", "Statistics"),
            Entry(Section::Report, "/console/report", "Monthly report"),
        ],
    ),
    (
        "Partners",
        &[
            Entry(Section::Accounts, "/console/accounts", "Accounts"),
            Entry(Section::Routes, "/console/routes", "Routes"),
            Entry(Section::Schedules, "/console/schedules", "Schedules"),
            Entry(Section::Sites, "/console/sites", "Sites and keys"),
            Entry(Section::As2, "/console/as2", "AS2"),
        ],
    ),
    (
        "Cluster",
        &[
            Entry(Section::Nodes, "/console/cluster", "Nodes"),
            Entry(Section::Certificates, "/console/certificates", "Certificates"),
            Entry(Section::Parameters, "/console/parameters", "Configuration"),
            Entry(Section::Integrations, "/console/integrations", "Integrations"),
            Entry(Section::Setup, "/console/setup", "Set-up"),
        ],
    ),
    (
        "Records",
        &[
            Entry(Section::Audit, "/console/audit", "Audit log"),
            Entry(Section::Log, "/console/log", "Server log"),
            Entry(Section::Doctor, "/console/doctor", "Diagnostics"),
        ],
    ),
    (
        "Access",
        &[
            Entry(Section::Administrators, "/console/administrators", "Administrators"),
            Entry(Section::Approvals, "/console/approvals", "Approvals"),
            Entry(Section::Api, "/api/v2.0/", "REST interface"),
        ],
    ),
];

/// The menu for delegates has only account pages, because delegates may not see the rest of the cluster.
const MENU_OF_DELEGATES: [(&str, &[Entry]); 2] = [
    (
        "Transfers",
        &[
            Entry(Section::Files, DELEGATES_START_PATH, "File tracking"),
            Entry(Section::Attention, "/console/attention", "Needs attention"),
            Entry(Section::Archive, "/console/archive", "Archive"),
            Entry(Section::Queue, DELEGATES_QUEUE_PATH, "Events"),
            Entry(Section::Activity, "/console/activity", "Partner activity"),
            Entry(Section::Statistics, "/console/statistics", "Statistics"),
            Entry(Section::Report, "/console/report", "Monthly report"),
        ],
    ),
    (
        "Partners",
        &[
            Entry(Section::Accounts, "/console/accounts", "Accounts"),
            Entry(Section::Routes, "/console/routes", "Routes"),
            Entry(Section::Schedules, "/console/schedules", "Schedules"),
            Entry(Section::ExpectedFiles, "/console/expected-files", "Expected files"),
            Entry(Section::Approvals, "/console/approvals", "Approvals"),
        ],
    ),
];

/// Section, address and name.
pub(super) struct Entry(pub(super) Section, pub(super) &'static str, pub(super) &'static str);

pub(super) struct Frame {
    pub(super) title: String,
    pub(super) section: Section,
    /// The address of the manual's page that explains this one.
    pub(super) manual: &'static str,
    pub(super) cluster: String,
    /// The node that serves the page.
    pub(super) node: String,
    /// `None` for delegates, who may not see the cluster's health.
    pub(super) health: Option<Health>,
    /// The number of events that are waiting for an operator.
    pub(super) attention: u64,
    pub(super) who: String,
    pub(super) role: &'static str,
    pub(super) may_operate: bool,
    pub(super) may_administer: bool,
    pub(super) is_delegate: bool,
    pub(super) has_four_eyes: bool,
    /// The path of the first event queue page that this visitor may see.
    pub(super) queue_path: &'static str,
    pub(super) csrf: String,
    pub(super) notice: Option<String>,
    /// Set if the visitor's password expires soon.
    pub(super) password_expiry: Option<PasswordExpiry>,
    /// Text of the search field.
    pub(super) search: String,
}

impl Frame {
    pub(super) fn assets(&self) -> &'static Assets {
        &ASSETS
    }

    pub(super) fn menu(&self) -> &'static [(&'static str, &'static [Entry])] {
        if self.is_delegate { &MENU_OF_DELEGATES } else { &MENU }
    }

    /// Whether the visitor may open the page of this entry.
    pub(super) fn offers(&self, entry: &Entry) -> bool {
        match entry.0 {
            Section::Doctor => self.may_operate,
            Section::Approvals => !self.is_delegate || self.has_four_eyes,
            Section::Quarantine => self.may_administer,
            _ => true,
        }
    }

    /// The link target of the product name.
    pub(super) fn start(&self) -> &'static str {
        if self.is_delegate { DELEGATES_START_PATH } else { START_PATH }
    }
}

pub(super) fn page(template: &impl Template) -> HttpResponse {
    html(StatusCode::OK, template)
}
