//! `PUT servers/NODE/zone`: changes a member's zone while it runs, and reports the consequences.

use actix_web::web;
use flotilla_api::{ZoneChange, ZoneChanged};
use flotilla_model::{Command, MemberRole, NodeId, SetMemberZone, State, ZoneName};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Servers);
    routes
        .put("/servers/{node}/zone", set)
        .named("setServerZone", "Sets or removes a node's zone")
        .explained("The zone rules apply while every full node has a zone and there are at least two zones.")
        .refuses(&[Code::WrongState]);
}

/// Parses the field `zone` of a request.
pub fn zone_name(text: &str) -> Result<ZoneName, ApiError> {
    ZoneName::parse(text).map_err(|error| ApiError::invalid("zone", error.to_string()))
}

pub async fn set(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    node: web::Path<u64>,
    Body(request): Body<ZoneChange>,
) -> Result<web::Json<ZoneChanged>, ApiError> {
    let node = NodeId(*node);
    let zone = request.zone.as_deref().map(zone_name).transpose()?;
    let command = Command::Members(SetMemberZone { node, zone, now_ms: now_ms() });
    let before = admin.fresh_view().await?.state;
    let mut after = State::clone(&before);
    after.apply(&command)?;
    if !request.dry_run && before.members.zone_of(node) != after.members.zone_of(node) {
        admin.change(&caller, command).await?;
    }
    let name = |state: &State| state.members.zone_of(node).map(ToString::to_string);
    Ok(web::Json(ZoneChanged {
        node,
        zone: name(&after),
        previous_zone: name(&before),
        spans_zones: after.members.spans_zones(),
        warnings: warnings(&before, &after, node),
    }))
}

/// The consequences of changing the zone of `node`, the most serious first.
fn warnings(before: &State, after: &State, node: NodeId) -> Vec<String> {
    let mut warnings = Vec::from_iter(rules_switched_off(before, after));
    if !before.members.spans_zones()
        && after.members.has_zones()
        && let Some(reason) = why_rules_are_off(after)
    {
        warnings.push(format!("The zone rules do not apply yet, because {reason}."));
    }
    let short = after.contents_short_of_zones();
    if short > before.contents_short_of_zones() {
        warnings.push(format!(
            "Stored contents with copies in only one zone: {short}. The nodes copy them in the background; until then, they \
             depend on that zone. 'flotilla zones' shows the progress."
        ));
    }
    let former_zones = before.members.data_zones();
    if let Some(zone) = after.members.zone_of(node)
        && before.members.spans_zones()
        && !former_zones.contains(zone)
        && after.members.data_zones().contains(zone)
    {
        warnings.push(format!(
            "No other full node is in zone {zone}; the zones were {}. Check the spelling, because each name counts as \
             a separate data centre.",
            listed(former_zones)
        ));
    }
    let zones = after.members.data_zones();
    for witness in after.members.values().filter(|member| member.role == MemberRole::Witness) {
        if let Some(zone) = after.members.zone_of(witness.id).filter(|zone| zones.len() == 2 && zones.contains(zone)) {
            warnings.push(format!(
                "The witness, node {}, shares zone {zone} with full nodes. It cannot help when that zone is lost; move it \
                 to a third place.",
                witness.id
            ));
        }
    }
    warnings
}

/// The warning for a change of the members that switches the zone rules off.
pub(super) fn rules_switched_off(before: &State, after: &State) -> Option<String> {
    let reason = why_rules_are_off(after).filter(|_| before.members.spans_zones())?;
    Some(format!(
        "This switches the zone rules off, because {reason}. All copies of a new file may then be in one data centre."
    ))
}

fn why_rules_are_off(state: &State) -> Option<String> {
    let without: Vec<NodeId> = state.members.members_without_zone().map(|member| member.id).collect();
    match without.as_slice() {
        [] if state.members.spans_zones() => None,
        [] => Some(format!("all full nodes are in zone {}", listed(state.members.data_zones()))),
        [node] => Some(format!("node {node} has no zone")),
        nodes => Some(format!("nodes {} have no zone", listed(nodes))),
    }
}

fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}
