//! Answers the requests of a provider.

use std::time::Duration;

use flotilla_body_memory::{BudgetFull, JsonCounts, LargeTreeTurn, large_tree_turn};
use flotilla_model::{Provisioned, State};
use flotilla_replicated_log::ReplicatedLog;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::lenient_json::LenientJson;
use crate::member_changes::MemberChanges;
use crate::patch::patch;
use crate::rows::{RowChange, commit, deletion, document, kind_of, parse_id, withdrawal};
use crate::schema::{ResourceKind, Shape, field, normalised};
use crate::search::{search, shown};
use crate::withdrawal::LenientRequest;
use crate::{Provisioner, ScimError, TRIES, discovery};

/// Okta replaces a group as a whole, with about 80 bytes for each member.
pub const BODY_BYTES_MAX: usize = 4 << 20;
/// These counts are enough to remove all users from a group and to add them again.
const OBJECTS_MAX: usize = 101_000;
const VALUES_MAX: usize = 310_000;
/// A request with a smaller tree, which holds some 10,000 members, never waits for an import or an `apply`.
const SMALL_TREE_BYTES_MAX: usize = 10 << 20;
/// A longer wait would delay a withdrawal. The provider could also give up, and the request would then undo its later ones.
const TREE_TURN_PATIENCE: Duration = Duration::from_secs(5);
const LOGGED_ATTRIBUTES_MAX: usize = 100;

pub struct ScimRequest<'a> {
    pub method: &'a str,
    /// The URL of the provider's endpoint, without a slash at its end.
    pub base: &'a str,
    /// The decoded path below `base`.
    pub path: &'a str,
    pub query: &'a str,
    pub body: &'a [u8],
    /// The changes of groups on one node take turns. Otherwise each would void the others, which all name the group's version.
    pub group_turn: &'a Mutex<()>,
}

#[derive(Debug)]
pub struct ScimAnswer {
    pub status: u16,
    /// The text of a JSON document.
    pub body: Option<String>,
    /// The URL of the resource in the body.
    pub location: Option<String>,
}

impl ScimAnswer {
    pub(crate) fn of(status: u16, body: &Value) -> Self {
        Self { status, body: Some(body.to_string()), location: body["meta"]["location"].as_str().map(str::to_owned) }
    }
}

impl ScimRequest<'_> {
    async fn tree_turn(&self) -> Result<Option<LargeTreeTurn>, ScimError> {
        if JsonCounts::of(self.body).tree_bytes() <= SMALL_TREE_BYTES_MAX {
            return Ok(None);
        }
        let turn = timeout(TREE_TURN_PATIENCE, large_tree_turn()).await;
        turn.map(Some).map_err(|_| ScimError::new(503, format!("{BudgetFull}: try again")))
    }

    fn json(&self) -> Result<Value, ScimError> {
        let counts = JsonCounts::of(self.body);
        if counts.values > VALUES_MAX || counts.objects > OBJECTS_MAX {
            let detail =
                format!("the body has more than {VALUES_MAX} values or {OBJECTS_MAX} objects: split the request");
            return Err(ScimError::bad("tooMany", detail));
        }
        let object = serde_json::from_slice(self.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(self.body));
        object
            .map(Value::Object)
            .map_err(|error| ScimError::bad("invalidSyntax", format!("the body is no JSON object: {error}")))
    }
}

/// The normalised document that a request asks for. The users among its members go to `members` instead.
fn wanted_document(
    state: &State,
    request: &ScimRequest<'_>,
    mut wanted: Value,
    kind: ResourceKind,
    former: Option<(u64, &Provisioned)>,
    members: &mut MemberChanges<'_>,
    ignored: &mut Vec<String>,
) -> Result<Value, ScimError> {
    if let Some((id, row)) = former.filter(|_| request.method == "PATCH") {
        let mut patched = document(state.integrations.provisioning(), id, row, request.base, &[]);
        patch(kind, &mut patched, members, request.base, &wanted, ignored)?;
        wanted = patched;
    } else {
        members.clear();
    }
    wanted = normalised((kind.name(), Shape::Object(kind.attributes())), &wanted, ignored)?;
    members.take_from(&mut wanted);
    Ok(wanted)
}

impl Provisioner<'_> {
    /// The caller has just read the latest state. A change is answered when the accounts and administrators have followed it.
    ///
    /// No tree of a body or a group is kept across an `await`, so requests that share one thread hold only one at a time.
    pub async fn answer(&self, log: &dyn ReplicatedLog, request: &ScimRequest<'_>) -> Result<ScimAnswer, ScimError> {
        let state = log.view().state;
        let base = request.base;
        let path = request.path.trim_matches('/');
        let (collection, id) = path.split_once('/').map_or((path, None), |(collection, id)| (collection, Some(id)));
        let options = Value::Object(serde_urlencoded::from_str(request.query).map_err(ScimError::value)?);
        let kind =
            ResourceKind::ALL.into_iter().find(|kind| collection.eq_ignore_ascii_case(&format!("{}s", kind.name())));
        let list =
            |kinds: &[ResourceKind], options: &Value| {
                search(state.integrations.provisioning(), self.source.name, kinds, base, options)
                    .map(|page| ScimAnswer { status: 200, body: Some(page), location: None })
            };
        let show = |kind, id| {
            let state = log.view().state;
            self.row(&state, kind, id)
                .map(|(id, row)| shown(state.integrations.provisioning(), id, row, base, &options))
        };
        let not_allowed = || ScimError::new(405, format!("{} is not allowed here", request.method));
        let (status, body) = match (request.method, kind, id) {
            ("POST", None, None) if collection == ".search" => {
                let _turn = request.tree_turn().await?;
                return list(&ResourceKind::ALL, &request.json()?);
            }
            (_, None, _) if ["Bulk", "Me"].contains(&collection) => {
                return Err(ScimError::new(501, format!("{collection} is not supported")));
            }
            (method, None, _) => {
                let found = discovery::document(base, collection, id).ok_or_else(ScimError::not_found)?;
                (200, (method == "GET").then_some(found).ok_or_else(not_allowed)?)
            }
            ("POST", Some(kind), Some(".search")) => {
                let _turn = request.tree_turn().await?;
                return list(&[kind], &request.json()?);
            }
            ("GET", Some(kind), None) => return list(&[kind], &options),
            ("GET", Some(kind), Some(id)) => (200, show(kind, parse_id(id))?),
            ("POST", Some(kind), None) => (201, show(kind, Some(self.write(log, request, kind, None).await?))?),
            (method @ ("PUT" | "PATCH" | "DELETE"), Some(kind), Some(id)) => {
                let id = self.write(log, request, kind, parse_id(id)).await?;
                // A large group is not sent back for each new member.
                if method == "DELETE"
                    || (method == "PATCH" && kind == ResourceKind::Group && field(&options, "attributes").is_null())
                {
                    return Ok(ScimAnswer { status: 204, body: None, location: None });
                }
                (200, show(kind, Some(id))?)
            }
            _ => return Err(not_allowed()),
        };
        Ok(ScimAnswer::of(status, &body))
    }

    fn row<'s>(
        &self,
        state: &'s State,
        kind: ResourceKind,
        id: Option<u64>,
    ) -> Result<(u64, &'s Provisioned), ScimError> {
        let row = id.and_then(|id| state.integrations.provisioning().get(id));
        id.zip(row.filter(|row| row.provider == *self.source.name && kind_of(row) == Some(kind)))
            .ok_or_else(ScimError::not_found)
    }

    async fn write(
        &self,
        log: &dyn ReplicatedLog,
        request: &ScimRequest<'_>,
        kind: ResourceKind,
        id: Option<u64>,
    ) -> Result<u64, ScimError> {
        let provider_version = || log.view().state.integrations.get(self.source.name).map(|row| row.version);
        let admitted_version = provider_version();
        for _ in 0..TRIES {
            let mut ignored = Vec::new();
            let tree_turn = request.tree_turn().await;
            let turn = if kind == ResourceKind::Group { Some(request.group_turn.lock().await) } else { None };
            // The `apply` for which a large request has waited may have replaced the token or the mappings.
            if !matches!(tree_turn, Ok(None)) && provider_version() != admitted_version {
                return Err(ScimError::new(503, "the provider's settings changed while the request waited: try again"));
            }
            let json = tree_turn.as_ref().map_err(ScimError::clone).and_then(|_| request.json());
            let (RowChange { id, command, users }, refusal) =
                self.change(&log.view().state, request, json, kind, id, &mut ignored)?;
            ignored.truncate(LOGGED_ATTRIBUTES_MAX);
            ignored.shrink_to_fit();
            drop(tree_turn);
            if commit(log, command).await? {
                drop(turn);
                if !ignored.is_empty() {
                    let attributes = format!("{:.400}", format!("{ignored:?}").as_str());
                    tracing::warn!(integration = %self.source.name, attributes, "a SCIM request has unknown attributes, which are not stored");
                }
                self.align(log, users).await?;
                return refusal.map_or(Ok(id), Err);
            }
        }
        Err(ScimError::busy())
    }

    /// With a refusal, the change is only the part that takes access away.
    fn change(
        &self,
        state: &State,
        request: &ScimRequest<'_>,
        json: Result<Value, ScimError>,
        kind: ResourceKind,
        id: Option<u64>,
        ignored: &mut Vec<String>,
    ) -> Result<(RowChange, Option<ScimError>), ScimError> {
        let tables = state.integrations.provisioning();
        let mut members = MemberChanges::new(tables, self.source.name, id);
        if request.method == "POST" {
            let wanted = wanted_document(state, request, json?, kind, None, &mut members, ignored)?;
            return Ok((self.storing(state, kind, None, wanted, &members)?, None));
        }
        let (id, row) = self.row(state, kind, id)?;
        if request.method == "DELETE" {
            return Ok((deletion(tables, id, row), None));
        }
        let wanted =
            json.and_then(|json| wanted_document(state, request, json, kind, Some((id, row)), &mut members, ignored));
        // The strict reading has freed its copy of a large body by now.
        let body = LenientJson::parse(request.body);
        let lenient = LenientRequest::read(kind, request.method, &body);
        let is_profile = kind == ResourceKind::User && request.method == "PUT";
        let identity = lenient.identity();
        // The provider's next requests for this id are about the newcomer too, and must not revive the leaver's account.
        if let Err(refusal) = self.check_namesake(state, row, wanted.as_ref().unwrap_or(&identity), is_profile) {
            return Ok((deletion(tables, id, row), Some(refusal.adding("the leaver's user has been deleted"))));
        }
        let stored = wanted.and_then(|mut wanted| {
            // Only this id tells a user from a namesake, and some providers leave it out of a profile.
            if is_profile && row.external_id.is_some() && wanted["externalId"].as_str().is_none_or(str::is_empty) {
                wanted["externalId"] = row.external_id.clone().into();
            }
            // A withdrawal also counts in a form that the strict reading has skipped.
            if kind == ResourceKind::User && lenient.deactivates() {
                wanted["active"] = false.into();
            }
            members.remove(lenient.leavers(tables, self.source.name, id));
            self.storing(state, kind, Some(id), wanted, &members)
        });
        stored.map(|change| (change, None)).or_else(|refusal| {
            let change =
                withdrawal(state, id, &lenient).ok_or_else(|| refusal.clone().adding("nothing was changed"))?;
            Ok((change, Some(refusal.adding("only the removal of access was applied"))))
        })
    }
}
