//! All access methods on the HTTPS port, using Basic authentication or a partner page session.

use std::io::{self, Cursor};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::{Stream, StreamExt, stream};
use reqwest::{Body, Method, RequestBuilder, Response, Url};

use super::{Flow, Outcome, Reply, Status, shown};
use crate::common::PASSWORD;
use crate::rules::access_methods::{Action, Operation};
use crate::rules::fixture::{LOCK, Server};

const SET_TIME: &str = r#"<propertyupdate xmlns="DAV:"><set><prop>
<getlastmodified>Sat, 03 Feb 2001 04:05:06 GMT</getlastmodified></prop></set></propertyupdate>"#;
const EVENT: &str = "{\"kind\":\"order\",\"data\":1}\n";
const LAST_EVENT: &str = r#"{"kind":"last-event","data":1}"#;
const TUS_BODY: &str = "application/offset+octet-stream";
/// Headers that can describe a file.
const SHOWN_HEADERS: [&str; 5] = ["etag", "repr-digest", "content-digest", "content-range", "lock-token"];

pub(super) struct HttpPartner {
    client: reqwest::Client,
    base: String,
    account: String,
    cookie: Option<String>,
    csrf: String,
}

fn header<'a>(response: &'a Response, name: &str) -> &'a str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn with_form(request: RequestBuilder, fields: &[(&str, &str)]) -> Outcome<RequestBuilder> {
    let form = Url::parse_with_params("form:", fields)?.query().unwrap_or_default().to_owned();
    Ok(request.header("content-type", "application/x-www-form-urlencoded").body(form))
}

fn body(pieces: impl Stream<Item = Vec<u8>> + Send + 'static) -> Body {
    Body::wrap_stream(pieces.map(io::Result::Ok))
}

fn with_contents(request: RequestBuilder, flow: &Arc<Flow>) -> RequestBuilder {
    request.header("content-length", flow.length).body(body(flow.pieces()))
}

/// The partner page redirects on success, and redirects to the login page if the session has ended.
async fn accepted(request: RequestBuilder) -> Outcome<Response> {
    let response = request.send().await?;
    let status = response.status().as_u16();
    if status < 400 && !header(&response, "location").starts_with("/web/login") {
        return Ok(response);
    }
    Err(Reply::new(Status::Http(status), shown_headers(&response) + &response.text().await.unwrap_or_default()))
}

fn shown_headers(response: &Response) -> String {
    SHOWN_HEADERS.map(|name| header(response, name)).join(" ")
}

async fn download(response: &mut Response, flow: &Flow) -> Outcome<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        bytes.extend_from_slice(&chunk);
        flow.begin();
    }
    Ok(bytes)
}

impl HttpPartner {
    pub(super) fn basic(server: &Server, account: &str) -> Self {
        let client = server.http.clone();
        let base = server.node().transfer_url();
        Self { client, base, account: account.to_owned(), cookie: None, csrf: String::new() }
    }

    pub(super) async fn log_in(server: &Server, account: &str) -> Outcome<Self> {
        let mut page = Self::basic(server, account);
        let login = page.client.post(format!("{}/web/login", page.base));
        let response = accepted(with_form(login, &[("name", account), ("password", PASSWORD)])?).await?;
        if !response.status().is_redirection() {
            return Err(Reply::new(Status::Http(response.status().as_u16()), "the page asks for more than a password"));
        }
        page.cookie = header(&response, "set-cookie").split(';').next().map(str::to_owned);
        let form = accepted(page.request("GET", "/web/password")?).await?.text().await?;
        let token = form.split(r#"name="csrf" value=""#).nth(1).and_then(|rest| rest.split('"').next());
        page.csrf = token.unwrap_or_default().to_owned();
        Ok(page)
    }

    fn request(&self, method: &str, address: &str) -> Outcome<RequestBuilder> {
        let request =
            self.client.request(Method::from_bytes(method.as_bytes())?, Url::parse(&self.base)?.join(address)?);
        Ok(match &self.cookie {
            Some(cookie) => request.header("cookie", cookie),
            None => request.basic_auth(&self.account, Some(PASSWORD)),
        })
    }

    fn form(&self, name: &str, fields: &[(&str, &str)]) -> Outcome<RequestBuilder> {
        with_form(self.request("POST", &format!("/web/{name}"))?, &[&[("csrf", &*self.csrf)], fields].concat())
    }

    pub(super) async fn perform(&self, verb: &str, action: &Action, flow: &Arc<Flow>) -> Outcome {
        let Action { operation, path, target } = action;
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let is_folder = matches!(operation, Operation::Enter | Operation::List) && !path.is_empty();
        let address = format!("/files/{path}{}", if is_folder { "/" } else { "" });
        let file = |method| self.request(method, &address);
        let request = match verb {
            "GET JSON" => file("GET")?.header("accept", "application/json"),
            "GET HTML" => file("GET")?.header("accept", "text/html"),
            "GET range" => file("GET")?.header("range", "bytes=0-99"),
            "PUT" => with_contents(file(verb)?, flow),
            "PROPFIND" => file(verb)?.header("depth", u16::from(*operation == Operation::List)),
            "PROPPATCH" => file(verb)?.body(SET_TIME),
            "LOCK" => file(verb)?.body(LOCK),
            "MOVE" | "COPY" => file(verb)?
                .header("destination", Url::parse(&format!("{}/files/{target}", self.base))?.as_str())
                .header("overwrite", if *operation == Operation::Move { "F" } else { "T" }),
            "browse" => self.request("GET", &format!("/web{address}"))?,
            "make-folder" => self.form(verb, &[("folder", folder), ("name", name)])?,
            "delete" => self.form(verb, &[("path", path)])?,
            "rename" => self.form(verb, &[("path", path), ("to", target)])?,
            "send" => self.send_form(folder, name, flow)?,
            "archive" => return self.unpack(folder, name, flow).await,
            "tus PATCH" | "tus POST" | "tus concatenation" => self.last_of_tus(verb, path, flow).await?,
            "publish one" => self.publish(EVENT)?,
            "publish stream" => return self.publish_on_stream(flow).await,
            "follow" => return self.follow(flow).await,
            _ => file(verb)?,
        };
        let mut response = accepted(request).await?;
        let text = shown_headers(&response) + &shown(&download(&mut response, flow).await?);
        // A multi-status response carries its result in the body.
        match text.split("HTTP/1.1 ").nth(1).and_then(|rest| rest.get(..3)?.parse().ok()) {
            Some(status @ 400..) => Err(Reply::new(Status::Http(status), text)),
            _ => Ok(text),
        }
    }

    fn send_form(&self, folder: &str, name: &str, flow: &Arc<Flow>) -> Outcome<RequestBuilder> {
        let start = "--edge\r\nContent-Disposition: form-data; name=";
        let fields = [("csrf", &*self.csrf), ("folder", folder), ("replace", "on")];
        let fields = fields.map(|(name, value)| format!("{start}\"{name}\"\r\n\r\n{value}\r\n")).concat();
        let head = format!("{fields}{start}\"file\"; filename=\"{name}\"\r\n\r\n").into_bytes();
        let pieces = stream::iter([head]).chain(flow.pieces()).chain(stream::iter([b"\r\n--edge--\r\n".to_vec()]));
        let request = self.request("POST", "/web/send")?;
        Ok(request.header("content-type", "multipart/form-data; boundary=edge").body(body(pieces)))
    }

    /// Returns the names and contents in a ZIP download.
    async fn unpack(&self, folder: &str, name: &str, flow: &Flow) -> Outcome {
        let mut response = accepted(self.form("archive", &[("folder", folder), ("name", name)])?).await?;
        let mut archive = zip::ZipArchive::new(Cursor::new(download(&mut response, flow).await?))?;
        let mut bytes = Vec::new();
        for index in 0..archive.len() {
            let mut member = archive.by_index(index)?;
            bytes.extend_from_slice(member.name_raw());
            io::copy(&mut member, &mut bytes)?;
        }
        Ok(shown(&bytes))
    }

    /// Prepares an upload, and returns the request that completes it.
    async fn last_of_tus(&self, verb: &str, path: &str, flow: &Arc<Flow>) -> Outcome<RequestBuilder> {
        let tus = |method, address: &str| Outcome::Ok(self.request(method, address)?.header("tus-resumable", "1.0.0"));
        let named = tus("POST", "/uploads")?.header("upload-metadata", format!("path {}", STANDARD.encode(path)));
        let sized = |request: RequestBuilder| request.header("upload-length", flow.length);
        let filled = |request: RequestBuilder| with_contents(request.header("content-type", TUS_BODY), flow);
        match verb {
            "tus POST" => Ok(filled(sized(named))),
            "tus PATCH" => {
                let created = accepted(sized(named)).await?;
                Ok(filled(tus("PATCH", header(&created, "location"))?.header("upload-offset", 0)))
            }
            _ => {
                let mut parts = Vec::new();
                for _ in 0..2 {
                    let part = filled(sized(tus("POST", "/uploads")?.header("upload-concat", "partial")));
                    parts.push(header(&accepted(part).await?, "location").to_owned());
                }
                Ok(named.header("upload-concat", format!("final;{}", parts.join(" "))))
            }
        }
    }

    fn publish(&self, event: &'static str) -> Outcome<RequestBuilder> {
        Ok(self.request("POST", "/events")?.header("content-type", "application/json").body(event))
    }

    /// Publishes one event for each piece of the flow.
    async fn publish_on_stream(&self, flow: &Arc<Flow>) -> Outcome {
        let lines = flow.pieces().map(|_| EVENT.into()).chain(stream::iter([format!("{LAST_EVENT}\n").into()]));
        let request = self.request("POST", "/events/stream")?.header("content-type", "application/x-ndjson");
        let answers = accepted(request.body(body(lines))).await?.text().await?;
        let is_whole = !answers.is_empty() && answers.lines().all(|line| line.starts_with(r#"{"id":"#));
        if is_whole { Ok(answers) } else { Err(Reply::new(Status::Broken, answers.lines().last().unwrap_or_default())) }
    }

    /// Succeeds when the stream delivers an event that is published at the end of the flow.
    async fn follow(&self, flow: &Flow) -> Outcome {
        let mut response = accepted(self.request("GET", "/events/stream")?).await?;
        flow.begin();
        let publishing = async {
            flow.finishing().await;
            accepted(self.publish(LAST_EVENT)?).await
        };
        let mut text = String::new();
        let reading = async {
            while !text.contains("last-event") {
                let chunk = response.chunk().await?.ok_or_else(|| Reply::new(Status::Broken, &text))?;
                text += &shown(&chunk);
            }
            Ok(())
        };
        // A refusal to publish does not show that the stream has ended.
        let publishing = async {
            let _ = publishing.await;
            std::future::pending().await
        };
        tokio::select! {
            result = reading => result.map(|()| String::new()),
            never = publishing => never,
        }
    }
}
