//! The sheet of an account or of one of its logins. "We" is the cluster, and "you" is the partner.

use flotilla_model::expectations::expectations_for;
use flotilla_model::partners::{asks_for_code, asks_for_code_after_key, folders_of};
use flotilla_model::{AccountName, Expectation, ExpectationKind, Login, PartnerFolder, Protocol, Right, State};
use jiff::Timestamp;

use crate::endpoints::{Endpoint, NodeAddresses, endpoints};
use crate::keys::our_keys;
use crate::sheet::{Sheet, SheetLine, SheetSection};

/// FTP without TLS uses the port of FTPS.
fn serves(endpoint: &Endpoint, protocol: Protocol) -> bool {
    endpoint.protocol == protocol
        || (protocol == Protocol::Ftp && endpoint.protocol == Protocol::Ftps && !endpoint.is_implicit)
}

fn protocol_section(state: &State, protocol: Protocol, endpoints: &[&Endpoint]) -> SheetSection {
    let mut lines = Vec::new();
    for endpoint in endpoints {
        if protocol == Protocol::Https {
            lines.push(SheetLine::new("Browser", format!("{}/", endpoint.url())));
            lines.push(SheetLine::new("WebDAV, curl", format!("{}/files/", endpoint.url())));
            continue;
        }
        let tls = match (protocol, endpoint.is_implicit) {
            (Protocol::Ftps, true) => ", implicit TLS, passive mode",
            (Protocol::Ftps, false) => ", explicit TLS, passive mode",
            _ => "",
        };
        lines.push(SheetLine::new("Host", format!("{}, port {}{tls}", endpoint.host, endpoint.port)));
    }
    let keys = state.trust.ssh_host_keys().values().filter(|_| protocol == Protocol::Sftp);
    lines.extend(keys.map(|key| SheetLine::new("Host key", format!("{} {}", key.algorithm, key.fingerprint))));
    SheetSection::new(&protocol.name().to_uppercase(), lines)
}

fn login_section(state: &State, login: Login<'_>, protocols: &[Protocol]) -> SheetSection {
    let protocols: Vec<Protocol> = login.protocols().into_iter().filter(|one| protocols.contains(one)).collect();
    let named = |protocol: &Protocol| {
        let name = login.name();
        let asks = if login.is_keys_only() {
            asks_for_code_after_key(state, name)
        } else {
            asks_for_code(state, name, *protocol)
        };
        let code = if asks { " with a one-time code" } else { "" };
        format!("{}{code}", protocol.name().to_uppercase())
    };
    let credentials = match (login.is_keys_only(), protocols.contains(&Protocol::Sftp)) {
        _ if login.requires_key_and_password() => "SSH key and password together",
        (true, _) => "SSH key",
        (false, true) => "password, or SSH key for SFTP",
        (false, false) => "password",
    };
    let mut lines =
        vec![SheetLine::new("User name", login.name().as_str()), SheetLine::new("Credentials", credentials)];
    if !protocols.is_empty() {
        lines.push(SheetLine::new("Protocols", protocols.iter().map(named).collect::<Vec<_>>().join(", ")));
    }
    let keys = state.partners.ssh_keys_of(login.name()).filter(|_| protocols.contains(&Protocol::Sftp));
    lines.extend(keys.map(|key| SheetLine::new("Your SSH key", &key.fingerprint)));
    let networks = login.limits().into_iter().map(|limit| limit.networks().join(", ")).filter(|list| !list.is_empty());
    lines.extend(
        ["Only from", "And only from"].into_iter().zip(networks).map(|(name, list)| SheetLine::new(name, list)),
    );
    let end = login.expires_ms().and_then(|at_ms| Timestamp::from_millisecond(at_ms.try_into().ok()?).ok());
    lines.extend(end.map(|end| SheetLine::new("Valid until", end.strftime("%Y-%m-%d %H:%M UTC").to_string())));
    SheetSection::new("Login", lines)
}

fn folder_line(folder: &PartnerFolder) -> SheetLine {
    let action = match (folder.can_send(), folder.can_collect()) {
        (true, true) => "send and collect files",
        (true, false) => "send files",
        (false, _) => "collect files",
    };
    let title = folder.title.as_ref().map(|title| format!("{title}: ")).unwrap_or_default();
    let names = Some(folder.names.join(" or ")).filter(|names| folder.can_send() && !names.is_empty());
    let names = names.map(|names| format!("; only {names} is accepted")).unwrap_or_default();
    SheetLine::new(&format!("/{}", folder.path), format!("{title}{action}{names}"))
}

/// `None` for a deadline that the partner has no part in.
fn deadline_line(
    row: &Expectation,
    allows: &dyn Fn(Right, &str) -> bool,
    folders: &[PartnerFolder],
) -> Option<SheetLine> {
    let (verb, right) = match row.files.kind {
        ExpectationKind::Arrive => ("send", Right::Write),
        ExpectationKind::Fetch => ("collect", Right::Read),
        ExpectationKind::Deliver => return None,
    };
    let files = &row.files;
    let rule = &row.rule;
    let is_below = |folder: &PartnerFolder| {
        files.folder.is_empty() || folder.path.strip_prefix(&files.folder).is_some_and(|rest| rest.starts_with('/'))
    };
    if !allows(right, &files.folder) && !folders.iter().any(|folder| is_below(folder) && folder.rights.contains(&right))
    {
        return None;
    }
    let count = if files.count == 1 { "1 file".to_owned() } else { format!("{} files", files.count) };
    let names = if files.names.is_empty() { String::new() } else { format!(" {}", files.names.join(" or ")) };
    let zone = rule.time_zone.as_deref().unwrap_or("UTC");
    let when = match (&rule.by, &rule.cron) {
        (Some(by), _) => format!("by {by} {zone}, {}", rule.days.as_deref().unwrap_or("every day")),
        (None, cron) => format!("by each time of the cron expression \"{}\", {zone}", cron.as_deref()?),
    };
    let holidays = if rule.calendar.is_some() { ", except holidays" } else { "" };
    Some(SheetLine::new(&format!("/{}", files.folder), format!("{verb} {count}{names} {when}{holidays}")))
}

/// The sheet for one login or, without `login`, for all logins of the account that can be used. `None` if the account does not exist or
/// has no such login.
pub fn partner_sheet(
    state: &State,
    account: &AccountName,
    login: Option<&AccountName>,
    nodes: &NodeAddresses,
    now_ms: u64,
) -> Option<Sheet> {
    let mut logins: Vec<Login<'_>> =
        state.logins_of(account).filter(|one| login.is_none_or(|name| one.name() == name)).collect();
    let first = *logins.first()?;
    let mut sheet = Sheet { title: format!("Connection details for {}", login.unwrap_or(account)), ..Sheet::default() };
    logins.retain(|one| one.is_enabled() && one.expires_ms().is_none_or(|end_ms| now_ms < end_ms));
    if logins.is_empty() {
        sheet.warnings.push(format!("{} cannot log in, because it is disabled or has expired", first.name()));
        return Some(sheet);
    }

    let all = endpoints(state, nodes);
    let mut offered = Vec::new();
    for protocol in [Protocol::Https, Protocol::Sftp, Protocol::Ftps, Protocol::Ftp] {
        if !logins.iter().any(|one| one.protocols().contains(&protocol)) {
            continue;
        }
        let serving: Vec<&Endpoint> = all.iter().filter(|one| serves(one, protocol)).collect();
        let is_named = |one: &Login<'_>| one.limits().iter().any(|limit| limit.protocols().contains(&protocol));
        if !serving.is_empty() {
            offered.push(protocol);
            sheet.sections.push(protocol_section(state, protocol, &serving));
        } else if logins.iter().any(|one| is_named(one) || one.is_keys_only() || one.requires_key_and_password()) {
            let name = protocol.name().to_uppercase();
            sheet.warnings.push(format!("{name} is allowed, but is left out because no port for partners offers it"));
        }
    }
    if all.iter().any(|one| one.is_guessed && offered.iter().any(|protocol| serves(one, *protocol))) {
        let remedy = "if partners use other ones, set Gateway.publicUrl, Sheet.sftpAddress or Sheet.ftpsAddress";
        sheet.warnings.push(format!("the sheet has the addresses of the Edges or the nodes; {remedy}"));
    }
    // An account that only uses AS2 neither logs in nor sees folders.
    logins.retain(|one| one.protocols() != [Protocol::As2]);
    sheet.sections.extend(logins.iter().map(|one| login_section(state, *one, &offered)));

    let allows = |right: Right, path: &str| logins.iter().any(|one| one.allows(right, path));
    let mut folders = folders_of(state, account, &allows);
    folders.retain(|folder| folder.can_send() || folder.can_collect());
    let expectations = expectations_for(state, account).filter(|(_, row)| !row.is_paused);
    let deadlines: Vec<_> = expectations.filter_map(|(_, row)| deadline_line(row, &allows, &folders)).collect();
    let lists = [("Folders", folders.iter().map(folder_line).collect()), ("Deadlines", deadlines)];
    let lists = lists.into_iter().filter(|(_, lines): &(_, Vec<_>)| !lines.is_empty());
    sheet.sections.extend(lists.map(|(title, lines)| SheetSection::new(title, lines)));
    sheet.our_keys = our_keys(state, account);
    // The account as a whole can also send over AS2, or through its own server.
    if login.is_some() && !folders.iter().any(PartnerFolder::can_send) {
        sheet.our_keys.retain_mut(|key| {
            key.is_for_encryption = false;
            key.is_for_signatures
        });
    }
    Some(sheet)
}
