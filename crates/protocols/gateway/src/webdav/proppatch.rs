//! PROPPATCH: sets a file's modification time and custom properties.

use actix_web::HttpResponse;
use actix_web::error::PayloadError;
use bytes::Bytes;
use futures::Stream;

use super::body::{DAV, Name, contents, names_of, parse, read};
use super::condition::permit_change;
use super::property::{LIVE, element, status};
use super::propfind::{FIRST, LAST, answer};
use crate::access::authenticate;
use crate::context::Context;
use crate::request::head::RequestHead;
use crate::request::path::{PathTarget, encode};
use crate::request::time::{TimeError, read_http_date, read_seconds};
use flotilla_file_space::Operation;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;

const MICROSOFT: &str = "urn:schemas-microsoft-com:";
/// The size limit for the values of one request, in their stored form. The state has a lower limit per file.
const VALUES_BYTES_MAX: usize = 64 << 10;

/// Sets or removes a property.
type PropertyUpdate = (Name, Option<String>);

pub(crate) async fn proppatch<S>(context: &Context, head: RequestHead<'_>, payload: S) -> Result<HttpResponse, Problem>
where
    S: Stream<Item = Result<Bytes, PayloadError>> + Unpin,
{
    let caller = authenticate(context, head).await?;
    let target = PathTarget::parse(head.uri.path())?;
    let slash = if matches!(target, PathTarget::File(_)) { "" } else { "/" };
    let changes = changes(&read(context, payload).await?)?;
    let permit = permit_change(&caller, head, Operation::Annotate(target.into_path())).await?;
    if !permit.exists() {
        permit.entry()?;
    }
    let (refused, taken): (Vec<&PropertyUpdate>, Vec<&PropertyUpdate>) =
        changes.iter().partition(|((namespace, name), _)| is_protected(namespace, name));
    let mut text = FIRST.to_owned();
    text.push_str(&format!("<D:response><D:href>/files/{}{slash}</D:href>", encode(permit.path())));
    let names = |changes: &[&PropertyUpdate]| {
        let mut text = String::new();
        changes.iter().for_each(|((namespace, name), _)| element(&mut text, namespace, name, ""));
        text
    };
    if refused.is_empty() {
        let client_modified_ms = last_time(&changes)?;
        let properties = taken.iter().filter(|(name, _)| name.0 != DAV);
        let properties = properties.map(|((namespace, name), value)| (format!("{{{namespace}}}{name}"), value.clone()));
        permit.annotate(client_modified_ms, properties.collect()).await?;
        status(&mut text, &names(&taken), "200 OK");
    } else {
        // Either all changes are applied or none.
        status(&mut text, &names(&refused), "403 Forbidden");
        if !taken.is_empty() {
            status(&mut text, &names(&taken), "424 Failed Dependency");
        }
    }
    text.push_str("</D:response>\n");
    text.push_str(LAST);
    Ok(answer().body(text))
}

fn changes(body: &str) -> Result<Vec<PropertyUpdate>, Problem> {
    let document = parse(body, "propertyupdate")?;
    let mut properties = Vec::new();
    for instruction in document.root_element().children().filter(|node| node.is_element()) {
        let sets = instruction.has_tag_name((DAV, "set"));
        if !sets && !instruction.has_tag_name((DAV, "remove")) {
            continue;
        }
        let lists = instruction.children().filter(|node| node.has_tag_name((DAV, "prop")));
        for property in lists.flat_map(|list| list.children()).filter(|node| node.is_element()) {
            properties.push((property, sets));
        }
    }
    let names = names_of(properties.iter().map(|(property, _)| *property))?;
    let (mut changes, mut left_bytes) = (Vec::new(), VALUES_BYTES_MAX);
    for (name, (property, sets)) in names.into_iter().zip(properties) {
        let value = sets.then(|| contents(property, left_bytes).ok_or_else(values_too_long)).transpose()?;
        left_bytes -= value.as_ref().map_or(0, String::len);
        changes.push((name, value));
    }
    if changes.is_empty() { Err(Problem::new(&codes::BAD_XML, "the request changes no property")) } else { Ok(changes) }
}

fn values_too_long() -> Problem {
    Problem::new(&codes::BAD_XML, format!("the values exceed {VALUES_BYTES_MAX} bytes, including namespaces"))
}

/// Whether only the server may set the property. Clients may set the modification time.
fn is_protected(namespace: &str, name: &str) -> bool {
    namespace == DAV && name != "getlastmodified" && LIVE.contains(&name)
}

/// The file's modification time, from any of the properties that different clients use for it.
fn last_time(changes: &[PropertyUpdate]) -> Result<Option<u64>, Problem> {
    let mut last = None;
    for ((namespace, name), value) in changes {
        let is_time = matches!(
            (namespace.as_str(), name.as_str()),
            (DAV, "getlastmodified" | "lastmodified") | (MICROSOFT, "Win32LastModifiedTime")
        );
        let Some(value) = value.as_deref().filter(|_| is_time).map(str::trim) else { continue };
        match read_seconds(value)
            .or_else(|error| if error == TimeError::TooLate { Err(error) } else { read_http_date(value) })
        {
            Ok(time_ms) => last = Some(time_ms),
            // A date before 1970 or in a non-standard format must not make a file copy fail.
            Err(TimeError::Unreadable) => {}
            Err(error) => return Err(Problem::new(&codes::BAD_XML, format!("{name}: {error}"))),
        }
    }
    Ok(last)
}
