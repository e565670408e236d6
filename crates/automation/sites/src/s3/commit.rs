//! Sends the request that makes an object visible, and determines its outcome after a failure.
//!
//! Each object carries its delivery's tag, so a retry recognises an object written by its own first attempt.

use reqwest::{Method, RequestBuilder};
use ring::digest::{SHA256, digest};

use super::requests::{CONFLICT, Repetition, StoreFailure, StoreResult};
use super::upload::describes;
use super::{MultipartUpload, S3Client};
use crate::error::{Result, SiteError};
use crate::http::{copy_of, if_match, may_reject_condition};
use crate::payload::PayloadReader;
use crate::retry_delay::Repeats;
use crate::{Delivery, Source};

/// The state that the key must have when the store carries out a commit, however late that is.
#[derive(Clone, PartialEq)]
enum CommitCondition {
    Free,
    Replaces { etag: String },
    Any,
}

impl CommitCondition {
    fn apply(&self, request: &RequestBuilder) -> Result<RequestBuilder> {
        let request = copy_of(request)?;
        Ok(match self {
            Self::Free => request.header("if-none-match", "*"),
            Self::Replaces { etag } => if_match(request, etag),
            Self::Any => request,
        })
    }
}

fn in_doubt(error: SiteError) -> SiteError {
    match error {
        SiteError::Interrupted(_) => error,
        _ => SiteError::Interrupted(format!("the store may have the object from an earlier request: {error}")),
    }
}

/// The reaction to a request that may have taken effect, if its object is not found.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum AfterDoubt {
    Repeat,
    /// A partner may have collected the object, and would get it twice.
    Stop,
}

/// A commit that has not succeeded.
struct Unpublished {
    failure: StoreFailure,
    /// One of the commit's requests may have taken effect.
    is_uncertain: bool,
    /// After the last such request, the store showed that it has no object from this delivery.
    is_absent: bool,
}

impl S3Client {
    /// `Interrupted` means that the object may have appeared.
    pub(crate) async fn commit(
        &self,
        delivery: &Delivery,
        upload: Option<MultipartUpload>,
        source: &dyn Source,
        after_doubt: AfterDoubt,
    ) -> Result<()> {
        match upload {
            Some(upload) => self.complete(delivery, upload).await,
            None => self.put_object(delivery, source, after_doubt).await,
        }
        .map_err(|error| self.advising_on_encryption(error))
    }

    async fn put_object(&self, delivery: &Delivery, source: &dyn Source, after_doubt: AfterDoubt) -> Result<()> {
        let payload = PayloadReader::new(delivery, source).await?.next(delivery.length).await?;
        let request = &self.new_object(Method::PUT, delivery, "");
        let payload = &payload;
        let act = |condition: CommitCondition| async move {
            let request = condition.apply(request)?;
            self.put(&request, &delivery.path, payload, source).await.map(drop)
        };
        self.publish(delivery, after_doubt, act).await.map_err(|end| match end.is_uncertain && !end.is_absent {
            true => in_doubt(end.failure.error),
            false => end.failure.error,
        })
    }

    /// An upload creates at most one object, so completing it can always be retried.
    async fn complete(&self, delivery: &Delivery, upload: MultipartUpload) -> Result<()> {
        let path = &delivery.path;
        let uploads = &self.site.uploads;
        let body = upload.list_of_parts();
        let sha256 = digest(&SHA256, body.as_bytes());
        let request = &self.upload_request(Method::POST, path, &upload, "").body(body);
        let act = |condition: CommitCondition| async move {
            let request = condition.apply(request)?;
            let mut answer = self.send_once(&request, Some(sha256.as_ref()), path).await;
            // After this conflict, Amazon requires a new upload.
            if let Err(failure) = &mut answer
                && failure.code == CONFLICT
            {
                failure.repetition = Repetition::Useless;
            }
            self.finished(answer?, "CompleteMultipartUploadResult", path).await
        };
        uploads.keep(delivery, &MultipartUpload { is_in_doubt: true, ..upload.clone() });
        let Err(Unpublished { failure, is_uncertain, .. }) = self.publish(delivery, AfterDoubt::Repeat, act).await
        else {
            uploads.forget(delivery);
            return Ok(());
        };
        // A request that got no response may still be running, even if the upload is still open.
        let has_lost_answer = upload.is_in_doubt || matches!(failure.error, SiteError::Interrupted(_));
        if matches!(failure.error, SiteError::Missing(_)) {
            uploads.forget(delivery);
        }
        if has_lost_answer || (is_uncertain && !matches!(self.is_open(path, &upload).await, Ok(true))) {
            return Err(in_doubt(failure.error));
        }
        if failure.error.is_retryable() && failure.code != CONFLICT {
            uploads.keep(delivery, &upload);
        } else {
            self.abort(delivery, &upload).await;
        }
        Err(failure.error)
    }

    /// Retries the request as far as `after_doubt` allows, but first checks whether it succeeded after all.
    async fn publish<F: Future<Output = StoreResult<()>>>(
        &self,
        delivery: &Delivery,
        after_doubt: AfterDoubt,
        act: impl Fn(CommitCondition) -> F,
    ) -> Result<(), Unpublished> {
        let mut repeats = Repeats::default();
        let mut is_uncertain = false;
        let mut condition = self.condition_of(delivery).await;
        loop {
            let Err(failure) = act(condition.clone()).await else { return Ok(()) };
            is_uncertain |= failure.repetition == Repetition::Advised;
            let is_repeated = failure.is_repeated(&mut repeats).await;
            let is_own = if is_uncertain { self.has_own_object(delivery).await.ok() } else { None };
            if is_own == Some(true) {
                return Ok(());
            }
            if is_uncertain && after_doubt == AfterDoubt::Stop {
                return Err(Unpublished { failure, is_uncertain, is_absent: false });
            }
            // The key has changed, or the store lacks conditions. This request is not late, so it may replace any object.
            let is_rejected = may_reject_condition(&failure.error) || failure.code == "NoSuchKey";
            if delivery.replaces && is_rejected && condition != CommitCondition::Any {
                condition = CommitCondition::Any;
            } else if !is_repeated {
                return Err(Unpublished { failure, is_uncertain, is_absent: is_own == Some(false) });
            }
        }
    }

    /// With `replaces`, a delayed commit must not replace an object that is newer than the delivery.
    async fn condition_of(&self, delivery: &Delivery) -> CommitCondition {
        if !delivery.replaces {
            return CommitCondition::Free;
        }
        match self.etag(&delivery.path).await {
            Ok(None) => CommitCondition::Free,
            Ok(Some(etag)) if !etag.is_empty() => CommitCondition::Replaces { etag },
            Ok(Some(_)) | Err(_) => CommitCondition::Any,
        }
    }

    async fn has_own_object(&self, delivery: &Delivery) -> Result<bool> {
        match self.head(&delivery.path).await {
            Err(SiteError::Missing(_)) => Ok(false),
            response => Ok(describes(&response?, delivery)),
        }
    }

    /// Whether the store has an object that this delivery wrote.
    pub(crate) async fn holds(&self, delivery: &Delivery) -> Result<bool> {
        match self.has_own_object(delivery).await {
            Err(SiteError::Refused(_)) => Ok(false),
            answer => answer,
        }
    }

    /// Whether a commit with an unknown outcome can be repeated without creating a second object, because its upload is still open.
    pub(crate) async fn can_complete(&self, delivery: &Delivery) -> Result<bool> {
        // Otherwise the unknown outcome comes from another node, which used its own upload.
        let Some(upload) = self.site.uploads.get(delivery).filter(|upload| upload.is_in_doubt) else {
            return Ok(false);
        };
        match self.is_open(&delivery.path, &upload).await {
            Ok(false) => {
                self.site.uploads.forget(delivery);
                Ok(false)
            }
            // Without permission to check, the next completion will reveal the outcome.
            Err(SiteError::Refused(_)) => Ok(!self.holds(delivery).await?),
            answer => answer,
        }
    }
}
