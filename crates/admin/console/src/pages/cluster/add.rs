//! Adding a server, either manually or with a join token that is shown once.

use actix_web::web;
use askama::Template;
use flotilla_api::{JoinTokenRequest, ServerInvitation, from_ms};
use flotilla_client::alerts::span;
use flotilla_config::check_host;
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::{Checks, draw_key, filled, seconds};
use crate::resources::{join_tokens, member_zone, servers};
use crate::server::{Body, IdempotencyKey, now_ms};
use crate::shown_once::ShownOnce;
use crate::{Answer, Form, Frame, Refusal, Section, Visitor, filters, page};

const HOUR_S: u64 = 3600;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/cluster/add").get(show))
        .service(web::resource("/cluster/add/token").post(make_token))
        .service(web::resource("/cluster/add/by-hand").post(invite));
}

#[derive(Template)]
#[template(path = "server_add.html")]
struct AddPage {
    frame: Frame,
    key: String,
    /// The host that may now join manually: its name, the deadline, and the command to run.
    invited: Option<(String, jiff::Timestamp, String)>,
}

async fn show(visitor: Visitor) -> Answer {
    visitor.administer()?;
    Ok(page(&AddPage { frame: visitor.frame("Add node", Section::Nodes), key: draw_key()?, invited: None }))
}

#[derive(Deserialize)]
struct Token {
    host: String,
    role: String,
    #[serde(default)]
    zone: String,
    hours: String,
    key: String,
}

async fn make_token(Form { visitor, fields }: Form<Token>) -> Answer {
    let (host, zone, lifetime_s) = read(&fields.host, &fields.zone, &fields.hours)?;
    let role = match fields.role.as_str() {
        "witness" => " --role witness",
        "reserve" => " --reserve",
        _ => "",
    };
    let body = Body(JoinTokenRequest { lifetime_s });
    let key = IdempotencyKey::of_form(fields.key)?;
    let made = join_tokens::create(visitor.admin.clone(), visitor.administer()?, key, body).await?.into_inner();
    let token = made.token;
    let url = made.url;
    Ok(page(&ShownOnce {
        frame: visitor.frame(format!("Add {host}: run this command there"), Section::Nodes),
        back: "/console/cluster",
        back_name: "Nodes",
        what: "Join token",
        explanation: format!("Valid once, for {}.", span(from_ms(now_ms()), made.expires_at)),
        command: format!(
            "flotilla join --name {host} --primary {url}{role}{zone} --token {token}\nflotilla run --config flotilla/flotilla.toml"
        ),
        command_explanation: "Run this on the new host.",
        secret: token,
    }))
}

#[derive(Deserialize)]
struct Invitation {
    host: String,
    #[serde(default)]
    zone: String,
    hours: String,
}

async fn invite(Form { visitor, fields }: Form<Invitation>) -> Answer {
    let (host, zone, lifetime_s) = read(&fields.host, &fields.zone, &fields.hours)?;
    let body = Body(ServerInvitation { host, lifetime_s });
    let made = servers::invite(visitor.admin.clone(), visitor.administer()?, body).await?.into_inner();
    let command = format!("flotilla join --by-hand --name {} --primary {}{zone}", made.host, made.url);
    let invited = Some((made.host, made.expires_at, command));
    Ok(page(&AddPage { frame: visitor.frame("Add node", Section::Nodes), key: draw_key()?, invited }))
}

/// Returns the host name, the option for the zone (empty without one), and the time limit for joining in seconds.
fn read(host: &str, zone: &str, hours: &str) -> Result<(String, String, Option<u64>), Refusal> {
    let mut checks = Checks::default();
    let host = checks.take(host_of(host));
    let lifetime_s = checks.take(seconds("hours", hours, HOUR_S));
    let zone = filled(zone).and_then(|zone| checks.take(member_zone::zone_name(&zone)));
    checks.end()?;
    Ok((host.unwrap_or_default(), zone.map(|zone| format!(" --zone {zone}")).unwrap_or_default(), lifetime_s))
}

/// Validates the host, because it becomes part of a command line that users copy.
fn host_of(text: &str) -> Result<String, ApiError> {
    let host = filled(text).ok_or_else(|| ApiError::invalid("host", "Enter a name or an address"))?;
    check_host(&host).map_err(|error| ApiError::invalid("host", error.message).remedy(error.remedy))?;
    Ok(host)
}
