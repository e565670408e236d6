//! Signed requests, the store's errors, and which of them allow a retry.

use std::time::Duration;

use object_store::aws::AwsAuthorizer;
use object_store::client::{HttpRequest, HttpRequestBody};
use reqwest::{RequestBuilder, Response, StatusCode};
use roxmltree::Node;

use super::S3Client;
use crate::error::{Result, SiteError, printable};
use crate::http::{copy_of, explain, status_error};
use crate::retry_delay::{Repeats, asked_pause};
use crate::xml::{self, text_of};

pub(super) const ACCESS_DENIED: &str = "AccessDenied";
pub(super) const CONFLICT: &str = "ConditionalRequestConflict";

/// Amazon's advice on retrying a failed request.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Repetition {
    Useless,
    /// The request was not carried out.
    Safe,
    /// The request may have been carried out, but should be retried.
    Advised,
}

pub(super) struct StoreFailure {
    pub error: SiteError,
    /// Empty if the response has no error code.
    pub code: String,
    pub repetition: Repetition,
    pub pause: Duration,
}

pub(super) type StoreResult<T> = Result<T, StoreFailure>;

impl From<SiteError> for StoreFailure {
    fn from(error: SiteError) -> Self {
        Self { error, code: String::new(), repetition: Repetition::Useless, pause: Duration::ZERO }
    }
}

impl StoreFailure {
    fn new(status: StatusCode, path: &str, code: String, message: String) -> Self {
        let detail = match (code.as_str(), message.as_str()) {
            ("", _) => String::new(),
            (code, "") => format!(" ({code})"),
            (code, message) => format!(" ({code}: {message})"),
        };
        let text = |advice: &str| format!("the store returned {status}{detail} for {path:?}; {advice}");
        let repetition = match (code.as_str(), status.as_u16()) {
            ("SlowDown" | "SlowDownWrite" | "RequestTimeout" | "OperationAborted" | CONFLICT, _) | (_, 429) => {
                Repetition::Safe
            }
            ("KMS.ThrottlingException" | "ThrottlingException" | "Throttling", _) => Repetition::Safe,
            // A HEAD response has no error code.
            ("InternalError" | "ServiceUnavailable", _) | (_, 500 | 503) => Repetition::Advised,
            _ => Repetition::Useless,
        };
        let error = match code.as_str() {
            _ if repetition != Repetition::Useless => SiteError::Failed(text("try again later")),
            "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "InvalidSecurity" => {
                SiteError::LoginRejected(text("check `user`, the secret and `region`"))
            }
            "ExpiredToken" | "InvalidToken" | "TokenRefreshRequired" => {
                SiteError::LoginRejected(text("give the site new temporary credentials"))
            }
            ACCESS_DENIED => SiteError::Refused(text("check the key's permissions and the bucket's policy")),
            "InvalidObjectState" => {
                SiteError::Refused(text("the object is in an archive storage class, so restore it in the bucket"))
            }
            "NoSuchBucket" => SiteError::Refused("the bucket does not exist; check its name and `endpoint`".into()),
            "RequestTimeTooSkewed" => SiteError::Failed(text("the clocks of the node and the store differ")),
            "BadDigest" | "IncompleteBody" | "XAmzContentSHA256Mismatch" => {
                SiteError::Failed(text("the upload was damaged in transit"))
            }
            "" | "NoSuchKey" | "NoSuchUpload" | "NoSuchVersion" | "NotFound" => status_error(status, path, &detail),
            _ if status == StatusCode::NOT_FOUND => SiteError::Refused(text("check the address and `endpoint`")),
            _ => status_error(status, path, &detail),
        };
        Self { error, code, repetition, pause: Duration::ZERO }
    }

    /// Waits before the next retry. Returns false if no retry is due.
    pub(super) async fn is_repeated(&self, repeats: &mut Repeats) -> bool {
        self.repetition != Repetition::Useless && repeats.pause(self.pause).await
    }
}

fn code_and_message(root: Node<'_, '_>) -> (String, String) {
    (printable(text_of(root, "Code")), printable(text_of(root, "Message")))
}

/// Retries an idempotent request.
pub(super) async fn repeating<T, F: Future<Output = StoreResult<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    let mut repeats = Repeats::default();
    loop {
        let failure = match attempt().await {
            Ok(result) => return Ok(result),
            Err(failure) => failure,
        };
        if !failure.is_repeated(&mut repeats).await {
            return Err(failure.error);
        }
    }
}

impl S3Client {
    /// Signs a request together with the checksum of its body, which the store verifies.
    pub(super) fn sign(&self, request: RequestBuilder, body_sha256: Option<&[u8]>) -> Result<RequestBuilder> {
        let unsignable = || SiteError::Invalid("cannot sign the request; check `endpoint` and the path".into());
        let mut request = request.build().map_err(explain)?;
        let mut head = HttpRequest::new(HttpRequestBody::empty());
        *head.method_mut() = request.method().clone();
        *head.uri_mut() = request.url().as_str().parse().map_err(|_| unsignable())?;
        std::mem::swap(head.headers_mut(), request.headers_mut());
        let authorizer = AwsAuthorizer::new(&self.credential, "s3", &self.region);
        authorizer.try_authorize(&mut head, body_sha256).map_err(|_| unsignable())?;
        std::mem::swap(head.headers_mut(), request.headers_mut());
        Ok(RequestBuilder::from_parts(self.site.http.client(&self.bucket_url), request))
    }

    /// Sends a request without a body, and retries it after temporary failures.
    pub(super) async fn send(&self, request: RequestBuilder, path: &str) -> Result<Response> {
        repeating(|| self.send_once(&request, None, path)).await
    }

    pub(super) async fn send_once(
        &self,
        request: &RequestBuilder,
        body_sha256: Option<&[u8]>,
        path: &str,
    ) -> StoreResult<Response> {
        let signed = self.sign(copy_of(request)?, body_sha256)?;
        self.accepted(self.site.http.send(signed).await?, path).await
    }

    pub(super) async fn accepted(&self, response: Response, path: &str) -> StoreResult<Response> {
        let status = response.status();
        let pause = asked_pause(&response);
        if status.is_success() {
            return Ok(response);
        }
        let told = self.site.http.xml(response, "Error", |root| Ok(code_and_message(root))).await;
        let (code, message) = told.unwrap_or_default();
        Err(StoreFailure { pause, ..StoreFailure::new(status, path, code, message) })
    }

    /// Reads the result of a long operation. Its status is sent before the work is done, so only the body shows success.
    pub(super) async fn finished(&self, response: Response, result: &'static str, path: &str) -> StoreResult<()> {
        let status = response.status();
        let answer = xml::read(response, self.site.timeout).await?;
        let parsing = answer.parse_any(move |root| match root.tag_name().name() {
            "Error" => Ok(Some(code_and_message(root))),
            name if name == result && text_of(root, "ETag").is_empty() => {
                Err(SiteError::Interrupted(format!("the store's <{result}> has no ETag, so it proves nothing")))
            }
            name if name == result => Ok(None),
            _ => Err(SiteError::malformed(&format!("XML with the root <{result}>"))),
        });
        parsing.await?.map_or(Ok(()), |(code, message)| Err(StoreFailure::new(status, path, code, message)))
    }
}
