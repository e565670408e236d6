//! `accounts/NAME/ssh-keys`: a partner's public keys for SFTP logins. `NAME` may be that of a further login.

use actix_web::web;
use flotilla_api::{Done, Page, SshKeyView, SshKeysRequest, from_ms, to_ms};
use flotilla_model::{AccountName, ChangeSshAccess, Command, SshAccessChange, SshKey, State};
use flotilla_ssh_keys::{NewKeys, NewKeysError};

use super::{done, logins, name_in_path};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{AdministerOf, Body, ReadOf, Scope, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/accounts/{name}/ssh-keys", list).named("listSshKeys", "A partner's public keys for SFTP logins");
    routes
        .post("/accounts/{name}/ssh-keys", put)
        .named("addSshKeys", "Adds a public key, or all keys of an authorized_keys file")
        .explained("Either all keys are added or none. An existing key gets the new label and limits.")
        .refuses(&[Code::WrongState]);
    routes
        .delete("/accounts/{name}/ssh-keys/{id}", remove)
        .named("removeSshKey", "Removes a public key, and ends the sessions opened with it")
        .refuses(&[Code::WrongState]);
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
) -> Result<web::Json<Page<SshKeyView>>, ApiError> {
    let name = name_in_path(&name)?;
    let state = admin.view().state;
    logins::require(&state, &scope, &name)?;
    Ok(web::Json(page(&state, &scope, &name)))
}

fn page(state: &State, scope: &Scope, name: &AccountName) -> Page<SshKeyView> {
    let owner = flotilla_model::reviews::LoginName::Partner(name.clone());
    let shown =
        |key: &SshKey| SshKeyView { added_by: scope.shown_maker(state, &owner, &key.added_by), ..describe(key) };
    Page { items: state.partners.ssh_keys_of(name).map(shown).collect(), next_cursor: None }
}

pub async fn put(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    name: web::Path<String>,
    Body(request): Body<SshKeysRequest>,
) -> Result<web::Json<Page<SshKeyView>>, ApiError> {
    let name = name_in_path(&name)?;
    let state = admin.fresh_view().await?.state;
    logins::require(&state, &scope, &name)?;
    let keys = NewKeys {
        text: &request.public_keys,
        label: request.label.as_deref(),
        networks: &request.networks,
        expires_ms: request.expires_at.map(to_ms),
        added_by: &caller.name,
        now_ms: now_ms(),
    };
    let keys = keys.read().map_err(|error| {
        let field = match error {
            NewKeysError::Network(_) => "networks",
            NewKeysError::Label(_) if request.label.is_some() => "label",
            _ => "public_keys",
        };
        ApiError::invalid(field, error.to_string())
    })?;
    let put = |key| {
        Command::Partners(ChangeSshAccess {
            account: name.clone(),
            change: SshAccessChange::PutKey(key),
            now_ms: now_ms(),
        })
    };
    let commands: Vec<Command> = keys.into_iter().map(put).collect();
    // Try all commands on a copy of the state first, so that a refusal cannot leave only some keys added.
    let mut trial = State::clone(&state);
    for command in &commands {
        trial.apply(command)?;
    }
    for command in commands {
        admin.change(&caller, command).await?;
    }
    Ok(web::Json(page(&admin.view().state, &scope, &name)))
}

pub async fn remove(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    path: web::Path<(String, String)>,
) -> Result<web::Json<Done>, ApiError> {
    let (name, id) = path.into_inner();
    let name = name_in_path(&name)?;
    let state = admin.fresh_view().await?.state;
    logins::require(&state, &scope, &name)?;
    let key = state.partners.ssh_keys_of(&name).find(|key| id_of(key) == id);
    let missing = || ApiError::not_found(format!("account {name} has no key {id:.60}"));
    let fingerprint = key.ok_or_else(missing)?.fingerprint.clone();
    scope.require_removable_keys(&state, &name)?;
    let change = SshAccessChange::RemoveKey { fingerprint };
    let command = Command::Partners(ChangeSshAccess { account: name, change, now_ms: now_ms() });
    Ok(done(&admin.change(&caller, command).await?))
}

fn id_of(key: &SshKey) -> String {
    key.fingerprint.trim_start_matches("SHA256:").replace('+', "-").replace('/', "_")
}

fn describe(key: &SshKey) -> SshKeyView {
    SshKeyView {
        id: id_of(key),
        fingerprint: key.fingerprint.clone(),
        label: key.label.clone(),
        public_key: key.public.clone(),
        expires_at: key.expires_ms.map(from_ms),
        networks: key.networks.clone(),
        added_by: key.added_by.clone(),
        added_at: from_ms(key.added_ms),
        used_at: key.used_ms.map(from_ms),
    }
}
