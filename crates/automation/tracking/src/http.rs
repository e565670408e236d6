//! The batched mode of CloudEvents over HTTP. Only a 2xx status counts as delivered.

use flotilla_http_client::HttpPeer;
use reqwest::Client;
use serde_json::Value;

use crate::settings::ReaderAddress;
use crate::tracker::ReaderAccess;
use crate::{Cause, within};

pub(crate) fn client(tls: rustls::ClientConfig) -> reqwest::Result<Client> {
    flotilla_http_client::builder(HttpPeer::FeedReader, tls).user_agent("Flotilla").build()
}

pub(crate) async fn send(access: &ReaderAccess, address: &ReaderAddress, mut events: &[Value]) -> Result<(), Cause> {
    let mut limit = events.len();
    loop {
        let (part, rest) = events.split_at(limit.min(events.len()));
        let mut status = post(access, address, part).await?;
        if let (413, [event]) = (status, part)
            && let Some(short) = without_values(event)
        {
            status = post(access, address, &[short]).await?;
        }
        match status {
            200..300 if rest.is_empty() => return Ok(()),
            200..300 => events = rest,
            413 if part.len() > 1 => limit = part.len() / 2,
            status => return Err(format!("the response is HTTP {status}; {}", fix(status)).into()),
        }
    }
}

/// An audit row is never cut, so one long change could stop the feed for a receiver with a size limit.
fn without_values(event: &Value) -> Option<Value> {
    let mut short = event.clone();
    let data = short.get_mut("data")?.as_object_mut().filter(|data| data.contains_key("changes"))?;
    data.extend(["before", "after", "changes"].map(|name| (name.to_owned(), Value::Null)));
    data.insert("are_values_omitted".to_owned(), true.into());
    Some(short)
}

fn fix(status: u16) -> &'static str {
    match status {
        300..400 => "redirects are not followed, so set the final address",
        401 | 403 => "check the token",
        404 | 405 => "check the path in the address",
        400 | 415 => "the receiver must accept application/cloudevents-batch+json",
        413 => "raise the receiver's size limit",
        _ => "see the receiver's log",
    }
}

async fn post(access: &ReaderAccess, address: &ReaderAddress, events: &[Value]) -> Result<u16, Cause> {
    let mut request = access.http.post(address.url.clone()).body(serde_json::to_vec(events)?);
    request = request.header("content-type", "application/cloudevents-batch+json; charset=utf-8");
    if !access.secret.is_empty() {
        request = request.bearer_auth(access.secret.as_str());
    }
    let response = within(access.timeout, async { request.send().await.map_err(reqwest::Error::without_url) }).await?;
    Ok(response.status().as_u16())
}
