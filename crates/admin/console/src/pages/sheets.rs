//! The sheets for partners, to print or to download: that of an account, and that of an AS2 partner.

use actix_web::{HttpResponse, web};
use askama::Template;
use flotilla_api::{Sheet, SheetQuery};

use crate::download::download;
use crate::error::ApiError;
use crate::resources::{as2, sheets};
use crate::{Answer, Frame, Section, Visitor, filters, page};

type Name = web::Path<String>;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}/sheet").get(show_of_account))
        .service(web::resource("/accounts/{name}/sheet/text").get(download_of_account))
        .service(web::resource("/as2/sheets/{name}").get(show_of_as2))
        .service(web::resource("/as2/sheets/{name}/text").get(download_of_as2));
}

#[derive(Template)]
#[template(path = "sheet.html")]
struct SheetPage {
    frame: Frame,
    name: String,
    is_of_as2: bool,
    login: Option<String>,
    sheet: Sheet,
}

fn as_text(name: &str, sheet: &Sheet) -> HttpResponse {
    download(&format!("{name}.txt"), "text/plain; charset=utf-8", sheet.text().into_bytes())
}

async fn of_account(visitor: &Visitor, name: &str, query: &SheetQuery) -> Result<Sheet, ApiError> {
    let name = Name::from(name.to_owned());
    let query = web::Query(query.clone());
    Ok(sheets::show(visitor.admin.clone(), visitor.read_of()?, name, query).await?.into_inner())
}

async fn show_of_account(visitor: Visitor, name: Name, query: web::Query<SheetQuery>) -> Answer {
    let sheet = of_account(&visitor, &name, &query).await?;
    let frame = visitor.frame(sheet.title.clone(), Section::Accounts);
    Ok(page(&SheetPage { frame, name: name.into_inner(), is_of_as2: false, login: query.into_inner().login, sheet }))
}

async fn download_of_account(visitor: Visitor, name: Name, query: web::Query<SheetQuery>) -> Answer {
    let sheet = of_account(&visitor, &name, &query).await?;
    Ok(as_text(&format!("sheet-{}", query.login.as_deref().unwrap_or(name.as_str())), &sheet))
}

async fn of_as2(visitor: &Visitor, name: &str) -> Result<Sheet, ApiError> {
    Ok(as2::sheet(visitor.admin.clone(), visitor.read()?, Name::from(name.to_owned())).await?.into_inner())
}

async fn show_of_as2(visitor: Visitor, name: Name) -> Answer {
    let sheet = of_as2(&visitor, &name).await?;
    let frame = visitor.frame(sheet.title.clone(), Section::As2);
    Ok(page(&SheetPage { frame, name: name.into_inner(), is_of_as2: true, login: None, sheet }))
}

async fn download_of_as2(visitor: Visitor, name: Name) -> Answer {
    Ok(as_text(&format!("as2-{}", name.as_str()), &of_as2(&visitor, &name).await?))
}
