//! `accounts/NAME/setUp`: one partner's items of the configuration, read as one document and saved as one batch.
//!
//! The planner is that of a file, so both have the same keys and checks. Unlike a file, a set-up is a change by hand, and the work for it
//! does not grow with the other partners.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actix_web::web;
use flotilla_api::{ConfigurationReport, ConfigurationRequest, PartnerSetUp, SecretPart, SetUpQuery, SetUpRequest};
use flotilla_credentials::random_bytes;
use flotilla_model::configuration::check_audit_room;
use flotilla_model::{
    AccountName, ChangeSharedRoutes, Command, EventKind, ExpectationOwner, GroupName, Integration, IntegrationName,
    KindPattern, SharedRouteChange, State, configuration,
};
use serde_json::{Value, json};

use super::item::{Fields, Item, Section};
use super::plan::Planner;
use super::reader::Entry;
use super::{copy, references, stored};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::resources::{accounts, grants, settings_check, shared_routes, staging, typed_name};
use crate::server::{AdministerOf, Body, GuardedSecretHandle, ReadOf, Scope, now_ms};

/// The keys of an account or a login that are never returned.
const CREDENTIALS: [&str; 3] = ["password", "ssh_keys", "invite"];

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes
        .get("/accounts/{name}/setUp", show)
        .named("getPartnerSetUp", "A partner's settings, logins, routes and deadlines as one document");
    routes
        .post("/accounts/{name}/operations/setUp", save_or_join_errors)
        .named("setUpPartner", "Creates or changes a partner with all its parts, as one change")
        .explained("Send the document that you have read, with your changes. With four eyes, this is one request. A delegate for a group can change only `account` and `logins`.")
        .refuses(&[Code::WrongState, Code::VersionConflict, Code::NameTaken]);
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
    query: web::Query<SetUpQuery>,
) -> Result<web::Json<PartnerSetUp>, ApiError> {
    let name: AccountName = typed_name(&name)?;
    let state = admin.view().state;
    scope.require(&name)?;
    accounts::find(&state, &name)?;
    let mut set_up = stored_set_up(&state, &admin.parts().secrets, &name);
    // A delegate for single accounts sees their deadlines, but not the recipients.
    for keys in set_up.expectations.values_mut().filter(|_| !scope.administers(&name)) {
        keys.retain(|key, _| !["mail", "to", "mail_on"].contains(&key.as_str()));
    }
    Ok(web::Json(if query.copy {
        copy::copy_of(&state, &admin.parts().secrets, &scope, &name, set_up)
    } else {
        scope.shown(&state, set_up)
    }))
}

/// Fails unless the caller may save this partner, or without a name add one. A delegate gets its groups.
pub fn permitted_groups(
    AdministerOf(_, scope): &AdministerOf,
    name: Option<&AccountName>,
) -> Result<Option<BTreeSet<GroupName>>, ApiError> {
    name.map_or(Ok(()), |name| scope.require_administers(name))?;
    if scope.groups().is_some_and(BTreeSet::is_empty) {
        let refusal = ApiError::new(Code::Forbidden, "only a delegate for a group can add partners");
        return Err(refusal.remedy("ask an administrator"));
    }
    Ok(scope.groups().cloned())
}

/// The objects in the list under a key.
pub(super) fn tables_in<'a>(fields: &'a mut Fields, key: &str) -> impl Iterator<Item = &'a mut Fields> + use<'a> {
    fields.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten().filter_map(Value::as_object_mut)
}

fn owned(section: Section, account: &AccountName, name: &str) -> Item {
    Item { section, owner: Some(account.to_string()), name: name.to_owned() }
}

/// The items of an account's own routes and schedules, with their kinds.
pub(super) fn own_routes(state: &State, name: &AccountName) -> Vec<(KindPattern, Item)> {
    let plain = KindPattern::parse(EventKind::FILE_RECEIVED).ok().filter(|_| state.routes.file_routes().contains(name));
    let with_item = |kind: KindPattern| (kind.clone(), Item::of_route(Some(name), &kind));
    plain.into_iter().chain(state.routes.kinds_of(name).cloned()).map(with_item).collect()
}

/// The set-up of a missing account is empty.
fn stored_set_up(state: &State, secrets: &GuardedSecretHandle, name: &AccountName) -> PartnerSetUp {
    let (Some(row), Some(account)) = (
        state.partners.accounts().get(name),
        stored::fields(state, secrets, &Item::new(Section::Accounts, name.as_str())),
    ) else {
        return PartnerSetUp::default();
    };
    let mut set_up = PartnerSetUp { account, ..PartnerSetUp::default() };
    for login in state.logins_of(name).skip(1).map(|login| login.name().as_str()) {
        let fields = stored::fields(state, secrets, &owned(Section::Logins, name, login));
        set_up.logins.extend(fields.map(|fields| (login.to_owned(), fields)));
    }
    for fields in set_up.logins.values_mut().chain([&mut set_up.account]) {
        fields.retain(|key, _| !CREDENTIALS.contains(&key.as_str()));
    }
    for (kind, item) in own_routes(state, name) {
        set_up.routes.extend(stored::fields(state, secrets, &item).map(|fields| (kind.to_string(), fields)));
    }
    let shared = state.routes.shared_routes().iter().filter(|(_, row)| row.accounts.contains_key(name));
    set_up.shared_routes = shared.map(|(kind, _)| kind.to_string()).collect();
    for (key, _) in state.expectations.expectations_of(ExpectationOwner::Account(name.clone())) {
        let fields = stored::fields(state, secrets, &Item::of_expectation(key));
        set_up.expectations.extend(fields.map(|fields| (key.name.to_string(), fields)));
    }
    let digest = ring::digest::digest(&ring::digest::SHA256, json!([set_up, row.incarnation()]).to_string().as_bytes());
    // Six bytes survive every parser of JSON.
    set_up.version = digest.as_ref().iter().take(6).fold(0, |sum, byte| (sum << 8) | u64::from(*byte)).max(1);
    set_up
}

async fn save_or_join_errors(
    admin: web::Data<Admin>,
    guard: AdministerOf,
    name: web::Path<String>,
    Body(request): Body<SetUpRequest>,
) -> Result<web::Json<ConfigurationReport>, ApiError> {
    save(admin, guard, &name, request).await.map(web::Json).map_err(|errors| {
        let mut errors = errors.into_iter();
        let mut first = errors.next().unwrap_or_else(|| ApiError::internal("the set-up was refused without a reason"));
        for ApiError { field, detail, .. } in errors {
            first.detail += &format!("\n  {}: {detail}", field.unwrap_or_default());
        }
        first
    })
}

/// Returns all errors together. Their fields are paths in the document, such as `routes.file.received.steps[1].site`.
pub async fn save(
    admin: web::Data<Admin>,
    guard: AdministerOf,
    name: &str,
    mut request: SetUpRequest,
) -> Result<ConfigurationReport, Vec<ApiError>> {
    let name: AccountName = typed_name(name).map_err(|error| vec![error])?;
    permitted_groups(&guard, (request.set_up.version != 0).then_some(&name)).map_err(|error| vec![error])?;
    let AdministerOf(caller, scope) = guard;
    let state = admin.fresh_view().await.map_err(|error| vec![error])?.state;
    let dry_run = request.dry_run;
    let handle = Admin::clone(&admin);
    let author = caller.name.clone();
    let credential = caller.credential.to_string();
    let planning = web::block(move || {
        let former = stored_set_up(&state, &handle.parts().secrets, &name);
        restore_withheld(&mut request.set_up, &scope.shown(&state, former.clone()), &former);
        check_request(&state, &scope, &name, [&former, &request.set_up]).map_err(|error| vec![error])?;
        let (commands, report) = plan(&handle, &state, &author, &credential, &name, &former, request)
            .map_err(|errors| scope.shown(&state, errors))?;
        let batch = batch_of(&state, &scope, &commands).map_err(|error| vec![error])?;
        Ok::<_, Vec<ApiError>>((batch, scope.shown(&state, report)))
    });
    let (batch, mut report) = planning.await.map_err(|error| vec![ApiError::internal(error.to_string())])??;
    match batch {
        Some((parts, _)) if dry_run => {
            staging::authorise(&admin, &caller, &parts).await.map_err(|error| vec![error])?
        }
        Some((parts, last)) => {
            staging::commit(&admin, &caller, parts, last, UNKNOWN_OUTCOME).await.map_err(|error| vec![error])?;
            report.is_applied = true;
        }
        None => {}
    }
    Ok(report)
}

pub(in crate::resources) const UNKNOWN_OUTCOME: &str =
    "either all changes were made or none; look before you repeat them";

/// `None` without commands.
pub(in crate::resources) fn batch_of(
    state: &State,
    scope: &Scope,
    commands: &[Command],
) -> Result<Option<(Vec<Command>, Command)>, ApiError> {
    if commands.is_empty() {
        return Ok(None);
    }
    scope.require_commands(state, commands)?;
    settings_check::check_new_accounts_in(state, commands)?;
    check_audit_room(state, commands)?;
    Ok(Some(configuration::batch_of(state, commands, u128::from_le_bytes(random_bytes()?), now_ms())?))
}

/// A part that comes back as it was shown keeps its withheld names.
fn restore_withheld(wanted: &mut PartnerSetUp, shown: &PartnerSetUp, stored: &PartnerSetUp) {
    if wanted.routes == shown.routes {
        wanted.routes.clone_from(&stored.routes);
    }
    if let Some(groups) = stored.account.get("groups")
        && wanted.account.get("groups") == shown.account.get("groups")
    {
        wanted.account.insert("groups".to_owned(), groups.clone());
    }
}

/// These checks come before the plan, whose errors would tell a delegate about other partners.
fn check_request(
    state: &State,
    scope: &Scope,
    name: &AccountName,
    [former, wanted]: [&PartnerSetUp; 2],
) -> Result<(), ApiError> {
    let taken = |field: String| {
        ApiError::new(Code::NameTaken, "this name already exists").at(field).remedy("choose another name")
    };
    if wanted.version == 0 && state.login_named(name).is_some() {
        return Err(taken("name".to_owned()));
    }
    if wanted.version != former.version {
        let changed =
            ApiError::new(Code::VersionConflict, format!("the set-up of {name} has changed since it was read"));
        return Err(changed.remedy("read it again, and repeat your change"));
    }
    for login in wanted.logins.keys().filter(|login| !former.logins.contains_key(*login)) {
        if AccountName::parse(login).is_ok_and(|login| state.login_named(&login).is_some()) {
            return Err(taken(format!("logins.{login}.name")));
        }
    }
    if let Some(groups) = scope.groups() {
        check_delegate(groups, [former, wanted])?;
    }
    let mut new_names = BTreeSet::new();
    for (section, tables) in [("sites", &wanted.sites), ("public_keys", &wanted.public_keys)] {
        let exists = |text: &str| IntegrationName::parse(text).is_ok_and(|name| state.integrations.contains(&name));
        if let Some(text) = tables.keys().find(|text| exists(text) || !new_names.insert(text.as_str())) {
            return Err(taken(format!("{section}.{text}")));
        }
    }
    Ok(())
}

fn check_delegate(groups: &BTreeSet<GroupName>, [former, wanted]: [&PartnerSetUp; 2]) -> Result<(), ApiError> {
    let forbidden = |detail: &str| ApiError::new(Code::Forbidden, detail).remedy("ask an administrator");
    let is_same = (&wanted.routes, &wanted.shared_routes, &wanted.expectations)
        == (&former.routes, &former.shared_routes, &former.expectations)
        && ["site", "pgp_key", "hold_until_scanned"]
            .iter()
            .all(|key| wanted.account.get(*key) == former.account.get(*key));
    if !is_same || !wanted.sites.is_empty() || !wanted.public_keys.is_empty() {
        return Err(forbidden("a delegate cannot change routes, deadlines, sites, keys or scanners"));
    }
    // The rules for passwords cannot judge a hash.
    if wanted.logins.values().chain([&wanted.account]).any(|keys| keys.contains_key("password_hash")) {
        return Err(forbidden("a delegate cannot set a password hash"));
    }
    let [had, has] = [former, wanted]
        .map(|set_up| set_up.account.get("groups").and_then(Value::as_array).cloned().unwrap_or_default());
    let is_own = |group: &Value| groups.iter().any(|own| group == own.as_str());
    if !has.iter().any(is_own) || has.iter().any(|group| !is_own(group) && !had.contains(group)) {
        return Err(forbidden("a delegate's partner must be in one of the delegate's groups, and can join no other")
            .at("account.groups"));
    }
    Ok(())
}

/// The items that differ from the stored ones, in the planner's form.
#[derive(Default)]
struct Differences {
    entries: Vec<Entry>,
    /// The path of each entry in the document. An entry's line is its index here.
    paths: Vec<(String, Item)>,
    secrets: Fields,
}

impl Differences {
    fn of(name: &AccountName, former: &PartnerSetUp, wanted: PartnerSetUp) -> Result<Self, ApiError> {
        let mut all = Self::default();
        for (title, kind, tables) in
            [("public_keys", Integration::PGP_KEY, wanted.public_keys), ("sites", Integration::SITE, wanted.sites)]
        {
            for (key, fields) in tables {
                all.add(format!("{title}.{key}"), Item::new(Section::Services(kind), &key), fields);
            }
        }
        if former.version == 0 || wanted.account != former.account {
            all.add("account".to_owned(), Item::new(Section::Accounts, name.as_str()), wanted.account);
        }
        for (key, fields) in wanted.logins.into_iter().filter(|(key, fields)| former.logins.get(key) != Some(fields)) {
            all.add(format!("logins.{key}"), owned(Section::Logins, name, &key), fields);
        }
        for (kind, fields) in wanted.routes.into_iter().filter(|(kind, fields)| former.routes.get(kind) != Some(fields))
        {
            let path = format!("routes.{kind}");
            let kind = KindPattern::parse(&kind).map_err(|error| ApiError::invalid(&path, error.to_string()))?;
            all.add(path, Item::of_route(Some(name), &kind), fields);
        }
        for (key, fields) in wanted.expectations {
            if former.expectations.get(&key) != Some(&fields) {
                all.add(format!("expectations.{key}"), owned(Section::Expectations, name, &key), fields);
            }
        }
        Ok(all)
    }

    fn add(&mut self, path: String, item: Item, mut fields: Fields) {
        let known = self.secrets.len();
        self.take_secrets(
            &mut fields,
            &[SecretPart::ALL.map(SecretPart::name).as_slice(), &["password_hash", "passphrase"]].concat(),
        );
        for step in
            tables_in(&mut fields, "steps").filter(|step| step.get("type").is_some_and(|kind| kind == "webhook"))
        {
            self.take_secrets(step, &["key"]);
        }
        let secrets = (known..self.secrets.len()).map(|number| number.to_string()).collect();
        self.entries.push(Entry::of_fields(item.clone(), fields, secrets, self.paths.len()));
        self.paths.push((path, item));
    }

    /// The planner reads a secret only through a reference, so that no report can show it.
    fn take_secrets(&mut self, fields: &mut Fields, keys: &[&str]) {
        for (_, value) in fields.iter_mut().filter(|(key, value)| keys.contains(&key.as_str()) && value.is_string()) {
            let name = self.secrets.len().to_string();
            self.secrets.insert(name.clone(), std::mem::replace(value, references::secret(&name)));
        }
    }
}

fn plan(
    admin: &Admin,
    state: &State,
    author: &str,
    credential: &str,
    name: &AccountName,
    former: &PartnerSetUp,
    SetUpRequest { set_up, invite, dry_run }: SetUpRequest,
) -> Result<(Vec<Command>, ConfigurationReport), Vec<ApiError>> {
    let mut gone = own_routes(state, name);
    gone.retain(|(kind, _)| !set_up.routes.contains_key(kind.as_str()));
    let mut gone: Vec<Item> = gone.into_iter().map(|(_, item)| item).collect();
    for (section, had, has) in [
        (Section::Logins, &former.logins, &set_up.logins),
        (Section::Expectations, &former.expectations, &set_up.expectations),
    ] {
        gone.extend(had.keys().filter(|key| !has.contains_key(*key)).map(|key| owned(section, name, key)));
    }
    let switched = set_up.shared_routes.symmetric_difference(&former.shared_routes);
    let switched: BTreeMap<String, bool> =
        switched.map(|kind| (kind.clone(), set_up.shared_routes.contains(kind))).collect();
    let Differences { entries, paths, secrets } = Differences::of(name, former, set_up).map_err(|error| vec![error])?;
    let request = ConfigurationRequest { values: secrets, dry_run, keep_partner_keys: true, ..Default::default() };
    let mut planner = Planner::new(admin, state, author, credential, &request);
    // Removals come first, because they make room within the limits of an account.
    let routes = gone
        .iter()
        .try_for_each(|item| planner.remove(item))
        .and_then(|()| planner.items(&entries))
        .map_err(|error| vec![error])?;
    planner.check_hazards(&routes, state);
    if !planner.errors.is_empty() {
        let at_path = |error: &super::errors::FileError| {
            let place = error.place.and_then(|place| paths.get(place.line));
            let path = place.map(|(path, item)| error.key.replacen(&item.to_string(), path, 1));
            ApiError::invalid(path.unwrap_or_default(), &error.message)
        };
        return Err(planner.errors.iter().map(at_path).collect());
    }
    for (kind, joins) in switched {
        let result = planner.switch_shared_route(name, &kind, joins);
        result.map_err(|error| vec![error.at(format!("shared_routes.{kind}"))])?;
    }
    for login in invite {
        planner.invite_login(name, &login).map_err(|error| vec![error.at(format!("invite.{login}"))])?;
    }
    planner.describe(state, Some(name));
    planner.report.kept.clear();
    Ok((planner.commands, planner.report))
}

impl Planner<'_> {
    /// Adds the account to the partners of a shared route, or takes it out.
    fn switch_shared_route(&mut self, name: &AccountName, kind: &str, joins: bool) -> Result<(), ApiError> {
        let kind = shared_routes::kind_of(kind)?;
        let row = self.state.routes.route_in_use(None, &kind);
        let mut row = row.ok_or_else(|| ApiError::invalid("", format!("there is no {}", kind.shared_in_words())))?;
        row.accounts.retain(|other| other != name);
        row.accounts.extend(joins.then(|| name.clone()));
        crate::resources::route_hazards::check(&self.state, None, &kind, &row)?;
        let item = Item::of_route(None, &kind);
        let route = Arc::unwrap_or_clone(row.route);
        let change =
            SharedRouteChange::Put { kind, route, groups: row.groups, accounts: row.accounts, expected_version: None };
        self.put(&item, Command::Routes(ChangeSharedRoutes { change, now_ms: now_ms() }), Vec::new())
    }

    fn invite_login(&mut self, name: &AccountName, login: &str) -> Result<(), ApiError> {
        let login: AccountName = typed_name(login)?;
        self.check_invited_address(&login)?;
        let command = grants::invitation(&self.state, self.author, name, &login);
        self.put_action(&Item::new(Section::Accounts, name.as_str()), command)
    }
}
