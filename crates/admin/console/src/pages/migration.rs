//! *Migration*: how far each partner has moved in from another server.

use actix_web::web;
use askama::Template;
use flotilla_api::{MigrationQuery, PartnerMove, PasswordProgress};
use flotilla_rest::listing::{SortKey, select};
use serde::Deserialize;

use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::migration;
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

const PATH: &str = "/console/migration";
const COLUMNS: [&str; 8] =
    ["account", "groups", "imported_at", "files_copied", "logged_in_at", "password", "is_flow_moved", "problems"];

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/migration").get(list))
        .service(web::resource("/migration/{name}/retry-password").post(retry_password));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    group: String,
    waiting: String,
}

#[derive(Template)]
#[template(path = "migration.html")]
struct MigrationPage {
    frame: Frame,
    filter: Filter,
    /// The number of partners that have reached each stage.
    stages: [(&'static str, usize); 4],
    moves: Vec<PartnerMove>,
    pager: Pager,
}

fn cells(one: PartnerMove) -> [String; 8] {
    [
        one.account.clone(),
        one.groups.join(" "),
        one.imported_at.to_string(),
        one.files_in_words(),
        one.logged_in_at.map(|at| at.to_string()).unwrap_or_default(),
        one.password.name().to_owned(),
        one.is_flow_moved.to_string(),
        one.problems.join("; "),
    ]
}

async fn list(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<Filter>) -> Answer {
    let query = MigrationQuery { group: filled(&filter.group), waiting: !filter.waiting.is_empty() };
    let all = migration::list(visitor.admin.clone(), visitor.read_of()?, web::Query(query)).await?.into_inner().items;
    let count = |has_reached: fn(&PartnerMove) -> bool| all.iter().filter(|one| has_reached(one)).count();
    let stages = [
        ("Imported", all.len()),
        ("Files copied", count(PartnerMove::has_all_files)),
        ("Logged in", count(|one| one.logged_in_at.is_some())),
        ("Flow moved", count(|one| one.is_flow_moved)),
    ];
    let found = select(all.into_iter(), &list.part(), |one, _| SortKey::Text(&one.account));
    if list.is_table() {
        return table("migration", COLUMNS, found.items.into_iter().map(cells));
    }
    let frame = visitor.frame("Migration", Section::Migration);
    let pager = list.pager(PATH, "", found.total);
    Ok(page(&MigrationPage { frame, filter, stages, moves: found.items, pager }))
}

#[derive(Deserialize)]
struct Nothing {}

async fn retry_password(Form { visitor, fields: Nothing {} }: Form<Nothing>, name: web::Path<String>) -> Answer {
    migration::retry_password(visitor.admin.clone(), visitor.administer()?, name).await?;
    Ok(see_other(&format!("{PATH}?done=password-retried")))
}
