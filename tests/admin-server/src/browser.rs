//! Logins with a session cookie.

use flotilla_api::{BASE_PATH, CurrentSession};
use reqwest::{Method, Response};
use serde_json::{Value, json};

use crate::harness::{Harness, PASSWORD};

/// A simulated browser, with a session cookie and the CSRF token from its page.
pub struct Browser {
    pub http: reqwest::Client,
    pub base: String,
    pub cookie: String,
    pub csrf: String,
}

pub async fn log_in(harness: &Harness, name: &str, password: &str) -> Response {
    let request = harness.raw().post(format!("{}{BASE_PATH}/sessions", harness.url()));
    let body = json!({"name": name, "password": password}).to_string();
    request
        .header("content-type", "application/json")
        .header("user-agent", "a browser")
        .body(body)
        .send()
        .await
        .unwrap()
}

pub fn cookie_of(response: &Response) -> Option<String> {
    let header = response.headers().get("set-cookie")?.to_str().unwrap();
    header.split(';').next().map(str::to_owned)
}

impl Browser {
    pub async fn of(harness: &Harness, name: &str) -> Self {
        let response = log_in(harness, name, PASSWORD).await;
        assert_eq!(response.status(), 201);
        let cookie = cookie_of(&response).unwrap();
        let session: CurrentSession = serde_json::from_slice(&response.bytes().await.unwrap()).unwrap();
        Self { http: harness.raw(), base: format!("{}{BASE_PATH}", harness.url()), cookie, csrf: session.csrf_token }
    }

    pub fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.http.request(method, format!("{}/{path}", self.base)).header("cookie", &self.cookie)
    }

    pub async fn get(&self, path: &str) -> Response {
        self.request(Method::GET, path).send().await.unwrap()
    }

    pub async fn change(&self, method: Method, path: &str, body: &Value) -> Response {
        let request = self.request(method, path).header("x-csrf-token", &self.csrf);
        request.header("content-type", "application/json").body(body.to_string()).send().await.unwrap()
    }
}
