//! Requests with an OAuth token. The token service is reached like the site, through its proxy or its Edges.

use std::time::Duration;

use flotilla_http_client::oauth::{OauthClient, OauthError, TokenSource};
use reqwest::{RequestBuilder, Response, StatusCode};

use crate::error::{Result, SiteError};
use crate::http::copy_of;
use crate::site::SiteContext;
use crate::{SiteConfig, SiteKind};

const AZURE_SCOPE: &str = "https://storage.azure.com/.default";

pub(crate) fn tokens_of(config: &SiteConfig, timeout: Duration) -> Option<TokenSource> {
    let settings = &config.settings;
    let is_azure = SiteKind::of_url(config.urls.first()?)?.scheme() == "azure";
    let client = OauthClient {
        token_url: settings.oauth_token_url.clone()?,
        id: settings.oauth_client_id.clone()?,
        scope: settings.oauth_scope.clone().or(is_azure.then(|| AZURE_SCOPE.to_owned())),
        secret: config.secret.trim().to_owned().into(),
        refresh_token: None,
        uses_basic: settings.oauth_basic,
        parameters: settings.oauth_parameters.join("&"),
    };
    Some(TokenSource::new(client, timeout))
}

/// Adds the site's token, if it uses OAuth. A kept token that was revoked is replaced once, because a rejected login pauses the site.
pub(crate) async fn with_token<F: Future<Output = Result<Response>>>(
    site: &SiteContext,
    request: RequestBuilder,
    send: impl Fn(RequestBuilder) -> F,
) -> Result<Response> {
    let Some(tokens) = &site.tokens else { return send(request).await };
    let mut is_first = true;
    loop {
        let token = tokens.token(&site.http.client(tokens.url())).await;
        site.http.pause.extend_to(tokens.pause_end().await);
        let token = token.map_err(|error| match error {
            OauthError::Unavailable(why) => SiteError::Unreachable(why),
            OauthError::Refused(why) if why.contains("invalid_client") && !site.config.settings.oauth_basic => {
                SiteError::LoginRejected(format!("{why}; if the service requires HTTP Basic, set `oauth_basic`"))
            }
            OauthError::Refused(why) => SiteError::LoginRejected(why),
        })?;
        let response = send(copy_of(&request)?.bearer_auth(token.text.as_str())).await?;
        if response.status() != StatusCode::UNAUTHORIZED {
            return Ok(response);
        }
        tokens.forget(&token).await;
        if !token.is_reused || !std::mem::take(&mut is_first) {
            return Ok(response);
        }
    }
}
