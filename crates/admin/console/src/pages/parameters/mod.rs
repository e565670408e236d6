//! *Configuration*: the parameters, their values, and who set them.

mod file;

use actix_web::web;
use askama::Template;
use flotilla_api::{ParameterChange, ParameterQuery, ParameterVersionView, ParameterView};
use flotilla_config::parameters::{Kind, find};
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::filled;
use crate::resources::parameters;
use crate::server::{Body, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

const PATH: &str = "/console/parameters";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .configure(file::configure)
        .service(web::resource("/parameters").get(list))
        .service(web::resource("/parameters/{name}").get(show).post(change));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Search {
    search: String,
    /// Show only parameters that have been changed.
    changed: Option<String>,
}

#[derive(Template)]
#[template(path = "parameters.html")]
struct ParametersPage {
    frame: Frame,
    search: Search,
    /// Grouped by subject, with changed parameters first in each group.
    groups: Vec<(&'static str, Vec<ParameterView>)>,
    all: usize,
}

impl ParametersPage {
    fn shown(&self, row: &ParameterView, value: &str) -> String {
        filters::shown(&flotilla_config::parameters::abridged(value), &row.unit)
    }
}

/// Name prefixes and their subjects, in display order.
const SUBJECTS: [(&str, &str); 23] = [
    ("Cluster.", "Cluster"),
    ("Files.", "Files"),
    ("Gateway.", "HTTPS for partners"),
    ("PartnerPage.", "The partner's page"),
    ("Sftp.", "SFTP"),
    ("Ftps.", "FTPS"),
    ("As2.", "AS2"),
    ("Passwords.", "Passwords and directories"),
    ("Directories.", "Passwords and directories"),
    ("Quarantine.", "Files"),
    ("Http.", "Node restart"),
    ("TransactionManager.", "Node restart"),
    ("EventQueue.", "Event queue"),
    ("Access.", "Administrators"),
    ("Admin.", "Administrators"),
    ("TransferLog.", "Records"),
    ("Activity.", "Records"),
    ("Reports.", "Records"),
    ("Guards.", "Records"),
    ("Audit.", "Records"),
    ("Tracking.", "Records"),
    ("", "Other"),
    ("Cluster.ThreadPools.", "Workers"),
];

fn subject_of(name: &str) -> &'static str {
    // The longest matching prefix wins; the empty prefix matches every name.
    let found = SUBJECTS.iter().filter(|(beginning, _)| name.starts_with(beginning));
    found.max_by_key(|(beginning, _)| beginning.len()).map_or("Other", |(_, subject)| subject)
}

fn grouped(mut rows: Vec<ParameterView>) -> Vec<(&'static str, Vec<ParameterView>)> {
    rows.sort_by_key(|row| row.is_default && row.nodes.is_empty());
    let mut groups: Vec<(&'static str, Vec<ParameterView>)> = Vec::new();
    for (_, subject) in SUBJECTS {
        if groups.iter().all(|(known, _)| *known != subject) {
            groups.push((subject, Vec::new()));
        }
    }
    for row in rows {
        let subject = subject_of(&row.name);
        if let Some((_, group)) = groups.iter_mut().find(|(known, _)| *known == subject) {
            group.push(row);
        }
    }
    groups.retain(|(_, rows)| !rows.is_empty());
    groups
}

async fn list(visitor: Visitor, search: web::Query<Search>) -> Answer {
    let search = search.into_inner();
    let found = parameters::list(visitor.admin.clone(), visitor.read()?).await.into_inner().items;
    let all = found.len();
    let words: Vec<String> = search.search.split_whitespace().map(str::to_lowercase).collect();
    let is_wanted = |row: &ParameterView| {
        let text = format!("{} {}", row.name, row.help).to_lowercase();
        words.iter().all(|word| text.contains(word))
            && (search.changed.is_none() || !row.is_default || !row.nodes.is_empty())
    };
    Ok(page(&ParametersPage {
        frame: visitor.frame("Configuration", Section::Parameters),
        groups: grouped(found.into_iter().filter(is_wanted).collect()),
        search,
        all,
    }))
}

#[derive(Template)]
#[template(path = "parameter.html")]
struct ParameterPage {
    frame: Frame,
    parameter: ParameterView,
    history: Vec<ParameterVersionView>,
}

impl ParameterPage {
    fn shown(&self, value: &str) -> String {
        filters::shown(&flotilla_config::parameters::abridged(value), &self.parameter.unit)
    }

    fn allowed(&self) -> String {
        filters::range(&self.parameter.range, &self.parameter.unit)
    }
}

async fn show(visitor: Visitor, name: web::Path<String>) -> Answer {
    let frame = visitor.frame(name.as_str(), Section::Parameters);
    let query = || web::Query(ParameterQuery::default());
    let admin = visitor.admin.clone();
    let history = parameters::history(admin.clone(), visitor.read()?, web::Path::from(name.clone()), query()).await?;
    let parameter = parameters::show(admin, visitor.read()?, name, query()).await?.document;
    Ok(page(&ParameterPage { frame, parameter, history: history.into_inner().items }))
}

#[derive(Deserialize)]
struct Change {
    value: String,
    /// The version that the page showed. If somebody else has changed the parameter since, nothing is changed.
    version: u64,
    reset: Option<String>,
}

async fn change(Form { visitor, fields }: Form<Change>, name: web::Path<String>) -> Answer {
    let value = if fields.reset.is_some() { None } else { Some(filled(&fields.value).unwrap_or_default()) };
    let (done, path) = (if value.is_some() { "parameter-set" } else { "parameter-reset" }, name.clone());
    let (admin, administer) = (visitor.admin.clone(), visitor.administer()?);
    let (query, expected) = (web::Query(ParameterQuery::default()), Precondition(Some(fields.version)));
    let changed = parameters::change(admin, administer, name, query, expected, Body(ParameterChange { value })).await;
    if let Err(error) = changed {
        let parameter = find(&path)
            .filter(|found| error.field.as_deref() == Some("value") && matches!(found.kind, Kind::Integer { .. }));
        let Some(parameter) = parameter else { return Err(error.into()) };
        let allowed = filters::range(&parameter.range(), parameter.unit.symbol());
        return Err(ApiError::invalid("value", format!("Enter {allowed}")).into());
    }
    Ok(see_other(&format!("{PATH}/{path}?done={done}")))
}
