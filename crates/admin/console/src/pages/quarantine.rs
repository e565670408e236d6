//! *Quarantine*: files that a virus scanner has rejected.

use actix_web::web;
use askama::Template;
use flotilla_api::{QuarantineView, to_ms};
use serde::Deserialize;

use crate::listing::{SortKey, select};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::quarantine;
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/quarantine").get(list).post(decide));
}

#[derive(Template)]
#[template(path = "quarantine.html")]
struct QuarantinePage {
    frame: Frame,
    files: Vec<QuarantineView>,
    pager: Pager,
    contains: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    contains: String,
}

async fn list(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let contains = filter.contains.clone();
    let wanted = filter.contains.trim().to_lowercase();
    let mut files = quarantine::list(visitor.admin.clone(), visitor.administer()?).await?.into_inner().items;
    files.retain(|row| [&row.path, &row.account, &row.reason].iter().any(|text| text.to_lowercase().contains(&wanted)));
    let found = select(files.into_iter(), &list.part(), |row, column| match column {
        "name" => SortKey::Text(&row.path),
        "account" => SortKey::Text(&row.account),
        "size" => SortKey::Number(row.size_bytes),
        _ => SortKey::Number(to_ms(row.since)),
    });
    if list.is_table() {
        let cells = |row: QuarantineView| {
            [row.account, row.path, row.size_bytes.to_string(), row.sha256, row.since.to_string(), row.reason]
        };
        let names = ["account", "path", "bytes", "sha256", "since", "reason"];
        return table("quarantine", names, found.items.into_iter().map(cells));
    }
    let frame = visitor.frame("Quarantine", Section::Quarantine);
    let pager = list.pager("/console/quarantine", "-time", found.total);
    Ok(page(&QuarantinePage { frame, files: found.items, pager, contains }))
}

#[derive(Deserialize)]
struct Decision {
    file: String,
    releases: bool,
}

async fn decide(Form { visitor, fields }: Form<Decision>) -> Answer {
    let admin = visitor.admin.clone();
    let id = web::Path::from(fields.file);
    if fields.releases {
        quarantine::release(admin, visitor.administer()?, id).await?;
        return Ok(see_other("/console/quarantine?done=file-released"));
    }
    quarantine::remove(admin, visitor.administer()?, id).await?;
    Ok(see_other("/console/quarantine?done=file-deleted"))
}
