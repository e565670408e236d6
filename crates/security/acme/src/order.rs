//! The steps of an order.

use std::net::IpAddr;
use std::time::Duration;

use futures::future::BoxFuture;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Error, ExternalAccountKey, Identifier, NewAccount, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use zeroize::Zeroizing;

use crate::client::{Client, RequestedPause};
use crate::failure::{OrderFailure, told};

/// The CA validates the challenges from several locations, which can take a few minutes.
const PATIENCE: RetryPolicy =
    RetryPolicy::new().initial_delay(Duration::from_millis(250)).backoff(1.5).timeout(Duration::from_secs(180));
/// The error type for an account that no longer exists: the CA's database was replaced, or the account was closed.
const NO_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";
/// Let's Encrypt issues certificates for IP addresses only with this profile.
const ADDRESS_PROFILE: &str = "shortlived";

/// The method of proving control of the names to the CA.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChallengeKind {
    /// Respond in a TLS handshake on port 443 (RFC 8737).
    TlsAlpn01,
    /// Serve a file on port 80.
    Http01,
}

/// The account with the CA's operator that the ACME account is bound to. Only some CAs require one.
#[derive(Clone, Copy)]
pub struct ExternalAccount<'a> {
    pub key_id: &'a str,
    /// The key itself, not its base64 form.
    pub key: &'a [u8],
}

/// The parameters of an order.
#[derive(Clone, Copy)]
pub struct OrderRequest<'a> {
    pub directory_url: &'a str,
    /// Email addresses at which the CA may contact the operator.
    pub contacts: &'a [String],
    /// The DNS names and IP addresses that the certificate must cover.
    pub names: &'a [String],
    pub challenge: ChallengeKind,
    /// One of the certificate profiles that the CA offers.
    pub profile: Option<&'a str>,
    /// The account from the previous order, as passed to [`OrderStorage::keep_account`].
    pub account: Option<&'a str>,
    /// Used only when a new account is created.
    pub external_account: Option<ExternalAccount<'a>>,
}

/// The response to the CA's challenge for one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChallengeResponse {
    /// The DNS name or IP address.
    pub name: String,
    /// The token in the URL of an HTTP-01 request.
    pub token: String,
    /// The response itself. TLS-ALPN-01 presents its SHA-256.
    pub key_authorization: String,
}

/// A failure of the [`OrderStorage`]. Its message becomes the reason why the order failed.
pub type StorageError = Box<dyn std::error::Error + Send + Sync>;

/// Storage for data that must outlive an order or be visible to other servers.
pub trait OrderStorage: Send + Sync {
    /// Stores the account, including its private key, for the next order.
    fn keep_account(&self, account: Zeroizing<String>) -> BoxFuture<'_, Result<(), StorageError>>;

    /// Publishes the challenge responses. Returns once every server that the CA might reach is serving them.
    fn publish(&self, answers: Vec<ChallengeResponse>) -> BoxFuture<'_, Result<(), StorageError>>;
}

/// A newly issued certificate.
pub struct Issued {
    /// The certificate, followed by its chain.
    pub chain_pem: String,
    /// The private key (PKCS#8).
    pub key_pem: Zeroizing<String>,
}

/// Runs one order, using a client from [`crate::http_client`].
pub async fn order(
    http: &reqwest::Client,
    request: &OrderRequest<'_>,
    keeping: &dyn OrderStorage,
) -> Result<Issued, OrderFailure> {
    let pause = RequestedPause::default();
    let client = || Box::new(Client::new(http.clone(), pause.clone()));
    let done = carry_out(&client, request, keeping).await;
    done.map_err(|failure| OrderFailure { retry_after: pause.get(), ..failure })
}

/// Creates the HTTP client for an account.
type MakeClient<'a> = dyn Fn() -> Box<Client> + Send + Sync + 'a;

async fn carry_out(
    client: &MakeClient<'_>,
    request: &OrderRequest<'_>,
    keeping: &dyn OrderStorage,
) -> Result<Issued, OrderFailure> {
    let mut order = match known_account(client(), request).await? {
        Some(account) => match new_order(&account, request).await {
            Err(Error::Api(problem)) if problem.r#type.as_deref() == Some(NO_ACCOUNT) => {
                new_order(&new_account(client(), request, keeping).await?, request).await?
            }
            order => order?,
        },
        None => new_order(&new_account(client(), request, keeping).await?, request).await?,
    };
    let answers = answers(&mut order, request.challenge).await?;
    if !answers.is_empty() {
        keeping.publish(answers).await.map_err(|error| OrderFailure::new(error.to_string()))?;
    }
    if order.state().status != OrderStatus::Ready {
        prove(&mut order, request.challenge).await?;
    }
    let key_pem = Zeroizing::new(order.finalize().await?);
    let chain_pem = order.poll_certificate(&PATIENCE).await?;
    Ok(Issued { chain_pem, key_pem })
}

async fn new_order(account: &Account, request: &OrderRequest<'_>) -> Result<Order, Error> {
    let identifiers: Vec<Identifier> = request.names.iter().map(|name| identifier(name)).collect();
    let offered: Vec<&str> = account.profiles().map(|profile| profile.name).collect();
    let wanted = NewOrder::new(&identifiers);
    match choose_profile(request.profile, request.names, offered).map_err(|reason| Error::Other(reason.into()))? {
        Some(profile) => account.new_order(&wanted.profile(profile)).await,
        None => account.new_order(&wanted).await,
    }
}

#[derive(Debug, thiserror::Error)]
enum ProfileError {
    #[error("the CA has no profiles: order without the profile {0}")]
    NoneOffered(String),
    #[error("the CA has no profile {profile}: choose one of {offered}")]
    Unknown { profile: String, offered: String },
}

/// Returns `None` for the CA's default profile. A CA without profiles would silently ignore a requested one, so that is an error.
fn choose_profile<'a>(
    wanted: Option<&'a str>,
    names: &[String],
    mut offered: Vec<&str>,
) -> Result<Option<&'a str>, ProfileError> {
    offered.sort_unstable();
    let has_address = names.iter().any(|name| name.parse::<IpAddr>().is_ok());
    match wanted {
        None => Ok((has_address && offered.contains(&ADDRESS_PROFILE)).then_some(ADDRESS_PROFILE)),
        Some(profile) if offered.contains(&profile) => Ok(wanted),
        Some(profile) if offered.is_empty() => Err(ProfileError::NoneOffered(profile.to_owned())),
        Some(profile) => Err(ProfileError::Unknown { profile: profile.to_owned(), offered: offered.join(", ") }),
    }
}

fn identifier(name: &str) -> Identifier {
    name.parse::<IpAddr>().map_or_else(|_| Identifier::Dns(name.to_owned()), Identifier::Ip)
}

async fn known_account(client: Box<Client>, request: &OrderRequest<'_>) -> Result<Option<Account>, OrderFailure> {
    let Some(credentials) = request.account.and_then(|text| serde_json::from_str(text).ok()) else { return Ok(None) };
    Ok(Some(Account::builder_with_http(client).from_credentials(credentials).await?))
}

async fn new_account(
    client: Box<Client>,
    request: &OrderRequest<'_>,
    keeping: &dyn OrderStorage,
) -> Result<Account, OrderFailure> {
    let contacts: Vec<String> = request.contacts.iter().map(|address| format!("mailto:{address}")).collect();
    let contacts: Vec<&str> = contacts.iter().map(String::as_str).collect();
    let wanted = NewAccount { contact: &contacts, terms_of_service_agreed: true, only_return_existing: false };
    let external = request.external_account.map(|one| ExternalAccountKey::new(one.key_id.to_owned(), one.key));
    let builder = Account::builder_with_http(client);
    let (account, credentials) = builder.create(&wanted, request.directory_url.to_owned(), external.as_ref()).await?;
    let text = serde_json::to_string(&credentials).map(Zeroizing::new);
    let text = text.map_err(|error| OrderFailure::new(error.to_string()))?;
    // Store the account before using it, because CAs limit the number of new accounts.
    keeping.keep_account(text).await.map_err(|error| OrderFailure::new(error.to_string()))?;
    Ok(account)
}

fn kind(challenge: ChallengeKind) -> ChallengeType {
    match challenge {
        ChallengeKind::TlsAlpn01 => ChallengeType::TlsAlpn01,
        ChallengeKind::Http01 => ChallengeType::Http01,
    }
}

/// The challenge responses for the names that the CA has not validated yet.
async fn answers(order: &mut Order, challenge: ChallengeKind) -> Result<Vec<ChallengeResponse>, OrderFailure> {
    let mut answers = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let name = authorization.identifier().to_string();
        match authorization.status {
            AuthorizationStatus::Valid => continue,
            AuthorizationStatus::Pending => {}
            status => {
                return Err(OrderFailure::new(format!("the CA reports the authorization for {name} as {status:?}")));
            }
        }
        let offered = authorization.challenge(kind(challenge));
        let offered = offered.ok_or_else(|| {
            let wanted = if challenge == ChallengeKind::Http01 { "http-01" } else { "tls-alpn-01" };
            OrderFailure::new(format!("the CA does not offer the {wanted} challenge for {name}"))
        })?;
        let key_authorization = offered.key_authorization().as_str().to_owned();
        answers.push(ChallengeResponse { name, token: offered.token.clone(), key_authorization });
    }
    Ok(answers)
}

/// Asks the CA to validate the challenges and waits for the result.
async fn prove(order: &mut Order, challenge: ChallengeKind) -> Result<(), OrderFailure> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Pending
            && let Some(mut offered) = authorization.challenge(kind(challenge))
        {
            offered.set_ready().await?;
        }
    }
    let outcome = order.poll_ready(&PATIENCE).await;
    if let Ok(OrderStatus::Ready) = outcome {
        return Ok(());
    }
    // The order only reports that it failed; the reason is in its challenges.
    match refusal(order).await {
        Some(reason) => Err(OrderFailure::new(reason)),
        None => Err(outcome.map_or_else(OrderFailure::from, |_| OrderFailure::new("the CA refused the order"))),
    }
}

async fn refusal(order: &mut Order) -> Option<String> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.ok()?;
        let name = authorization.identifier().to_string();
        let state = authorization.refresh().await.ok()?;
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
            return Some(format!("{name}: {}", told(problem)));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ip_addresses_use_the_short_lived_profile_unless_another_is_requested() {
        let offered = ["shortlived", "classic"];
        for (wanted, name, offered, expected) in [
            (None, "a.example.org", &offered[..], Ok(None)),
            (None, "192.0.2.1", &offered, Ok(Some("shortlived"))),
            (None, "2001:db8::1", &offered, Ok(Some("shortlived"))),
            (None, "192.0.2.1", &[], Ok(None)),
            (Some("classic"), "192.0.2.1", &offered, Ok(Some("classic"))),
            (
                Some("short"),
                "a.example.org",
                &offered,
                Err("the CA has no profile short: choose one of classic, shortlived"),
            ),
        ] {
            let names = ["b.example.org", name].map(str::to_owned);
            let chosen = choose_profile(wanted, &names, offered.to_vec()).map_err(|error| error.to_string());
            assert_eq!(chosen, expected.map_err(str::to_owned));
        }
    }
}
