//! `configurations/file`: the configuration as one file. See `docs/design/configuration-file.md`.
//!
//! | file | subject |
//! |---|---|
//! | `item` | the sections of the file, and the names of their items |
//! | `stored`, `writer` | the state as the keys of the file, and as TOML |
//! | `reader`, `syntax` | the file's items with their lines; the key and the likely cause of a syntax error |
//! | `pieces`, `limits` | the bounds on the memory for parsing a file, and for its items |
//! | `errors` | the errors of a file, and the refusal that lists them |
//! | `references`, `given` | references to values and secrets outside the file; how they match those that are given |
//! | `plan`, `keys` | the commands that a file needs, tried on a copy of the state; the keys of an item in the types of requests |
//! | `expiry` | expiries as dates and as relative times |
//! | `services`, `partners`, `automation`, `absent` | the plan for each kind of item, and for those that the file lacks |
//! | `waves` | the waves of a migration, which an importer's file keeps |
//! | `invitations` | the key `invite` |
//! | `report` | old and new values, and warnings |
//! | `set_up`, `copy` | the items of one partner as a document; the same for a new partner like it |
//! | `manual` | the changes by hand that a file overwrites, and the refusal to undo an emergency |

mod absent;
mod automation;
mod copy;
mod errors;
mod expiry;
mod given;
mod invitations;
mod item;
mod keys;
mod limits;
pub(super) mod manual;
mod partners;
mod pieces;
mod plan;
mod reader;
mod references;
mod report;
mod services;
pub mod set_up;
mod stored;
mod syntax;
mod waves;
mod writer;

use actix_web::web;
use flotilla_api::{ConfigurationExport, ConfigurationReport, ConfigurationRequest, ExportQuery};
use flotilla_body_memory::large_tree_turn;
use flotilla_credentials::random_bytes;
use flotilla_model::configuration;

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, LargeBody, Read, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Parameters);
    routes
        .get("/configurations/file", export)
        .named("exportConfiguration", "Accounts, routes, sites, parameters and more as one file, without secrets");
    routes
        .post("/configurations/file/operations/apply", apply)
        .named("applyConfiguration", "Makes all changes of a configuration file, or none")
        .explained("The response lists old and new values. An error lists all problems, each with its line and key. A file that would undo a lock-out, a pause or the removal of a key is refused, unless `allow_undo` names the item.")
        .refuses(&[Code::WrongState, Code::UndoesEmergency]);
    set_up::add(routes);
}

async fn export(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<ExportQuery>,
) -> Result<web::Json<ConfigurationExport>, ApiError> {
    let turn = large_tree_turn().await;
    let state = admin.latest_view().await.state;
    let secrets = admin.parts().secrets.clone();
    let writing = web::block(move || {
        // This thread holds the turn, because it continues if the client leaves.
        let _turn = turn;
        writer::export(&state, &secrets, query.keep_partner_keys)
    });
    writing.await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

async fn apply(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    body: LargeBody<ConfigurationRequest>,
) -> Result<web::Json<ConfigurationReport>, ApiError> {
    let (request, turn) = body.read_in_turn().await?;
    let state = admin.fresh_view().await?.state;
    let dry_run = request.dry_run;
    let rehearse_s = request.rehearse_s;
    if rehearse_s.is_some_and(|period_s| period_s == 0 || !dry_run) {
        return Err(ApiError::invalid("rehearse_s", "a rehearsal needs dry_run, and a period of at least a second"));
    }
    let before = std::sync::Arc::clone(&state);
    let handle = Admin::clone(&admin);
    let author = caller.name.clone();
    let credential = caller.credential.to_string();
    let batch = u128::from_le_bytes(random_bytes()?);
    let planning = web::block(move || {
        let (commands, report, after) = plan::plan(&handle, &state, &author, &credential, &request)?;
        super::settings_check::check_new_accounts_in(&state, &commands)?;
        configuration::check_audit_room(&state, &commands)?;
        if !dry_run {
            manual::refuse_emergencies(&report.manual_changes)?;
        }
        let batch =
            (!commands.is_empty()).then(|| configuration::batch_of(&state, &commands, batch, now_ms())).transpose()?;
        // This thread holds the turn, because it continues if the client leaves.
        Ok::<_, ApiError>((batch, report, after, turn))
    });
    let (batch, mut report, after, turn) = planning.await.map_err(|error| ApiError::internal(error.to_string()))??;
    if let Some((parts, last)) = batch {
        if dry_run {
            super::staging::authorise(&admin, &caller, &parts).await?;
        } else {
            let remedy = "either all changes were made or none; apply the file again";
            super::staging::commit(&admin, &caller, parts, last, remedy).await?;
            report.is_applied = !report.changes.is_empty();
        }
    }
    if let Some(period_s) = rehearse_s {
        // A rehearsal can take minutes, and large SCIM requests and listings of sites need the turn. The batch is already freed.
        drop(turn);
        report.rehearsal = Some(admin.rehearse(&caller, before, after, period_s, crate::rehearsal::PATIENCE).await?);
    }
    Ok(web::Json(report))
}
