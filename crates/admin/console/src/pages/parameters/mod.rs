//! *Configuration*: the parameters, their values, and who set them.
//!
//! | file | subject |
//! |---|---|
//! | `wording` | the group, the label and the help of each parameter |
//! | `group_page`, `field`, `mail` | the form of a group, its controls, and the mail server in it |
//! | `file` | export and import |

mod field;
mod file;
mod group_page;
pub(super) mod mail;
mod wording;

use actix_web::web;
use askama::Template;
use flotilla_api::sentences::setting_groups::{GROUPS, SettingGroup};
use flotilla_api::{ParameterChange, ParameterQuery, ParameterVersionView, ParameterView};
use flotilla_config::parameters::{Kind, find};
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::filled;
use crate::resources::parameters;
use crate::server::{Body, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};
pub(super) use mail::mail_lack;
pub(super) use wording::LabelledSetting;

const PATH: &str = "/console/parameters";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .configure(file::configure)
        .configure(group_page::configure)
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
    /// The groups that have a matching setting.
    groups: Vec<(&'static SettingGroup, Vec<LabelledSetting>)>,
    all: usize,
}

impl ParametersPage {
    fn is_filtered(&self) -> bool {
        !self.search.search.trim().is_empty() || self.search.changed.is_some()
    }
}

async fn list(visitor: Visitor, web::Query(search): web::Query<Search>) -> Answer {
    let rows = parameters::list(visitor.admin.clone(), visitor.read()?).await.into_inner().items;
    let all = rows.len();
    let mut found: Vec<_> = rows.into_iter().filter_map(LabelledSetting::of).collect();
    found.retain(|row| row.fits(&search.search) && (search.changed.is_none() || row.is_changed()));
    let mut groups = Vec::new();
    for group in GROUPS {
        let own: Vec<_> = found.extract_if(.., |row| row.group.id == group.id).collect();
        if !own.is_empty() {
            groups.push((group, own));
        }
    }
    Ok(page(&ParametersPage { frame: visitor.frame("Configuration", Section::Parameters), search, groups, all }))
}

#[derive(Template)]
#[template(path = "parameter.html")]
struct ParameterPage {
    frame: Frame,
    parameter: ParameterView,
    group: &'static SettingGroup,
    label: &'static str,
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
    let LabelledSetting { group, label, parameter } =
        LabelledSetting::of(parameter).ok_or_else(|| ApiError::internal("the parameter has no group"))?;
    Ok(page(&ParameterPage { frame, parameter, group, label, history: history.into_inner().items }))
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
    let done = if value.is_some() { "parameter-set" } else { "parameter-reset" };
    let path = name.clone();
    let admin = visitor.admin.clone();
    let administer = visitor.administer()?;
    let query = web::Query(ParameterQuery::default());
    let expected = Precondition(Some(fields.version));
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
