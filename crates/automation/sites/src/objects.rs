//! The objects of an object store. An object's name stands for its contents and no partner collects it, so a small object takes one request
//! to write, one to read or verify, and one to delete.

use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt;

use crate::error::{Result, SiteError, found};
use crate::http::may_reject_condition;
use crate::names::check_path;
use crate::protocol::SiteLink;
use crate::s3::{AfterDoubt, S3Client};
use crate::{BlobHash, Delivery, Session, Source, TransferOptions};

/// A failed request for an object up to this size is repeated rather than resumed.
pub const SMALL_OBJECT_BYTES: u64 = 1 << 20;

/// The name of an object, and the contents that it must have.
#[derive(Debug, Clone)]
pub struct ExpectedObject {
    pub path: String,
    pub length: u64,
    pub hash: BlobHash,
}

impl Session {
    /// Writes an object, whose checksums the store verifies. An intact object of an earlier attempt stays, so that its version does too.
    pub async fn put_object(&self, object: &ExpectedObject, source: &dyn Source) -> Result<()> {
        if object.length <= SMALL_OBJECT_BYTES {
            match self.write_object(object, false, source).await {
                Err(error) if may_reject_condition(&error) => {}
                written => return written,
            }
        }
        match self.intact_version(object).await? {
            Some(_) => Ok(()),
            None => self.write_object(object, true, source).await,
        }
    }

    async fn write_object(&self, object: &ExpectedObject, replaces: bool, source: &dyn Source) -> Result<()> {
        let ExpectedObject { path, length, hash } = object.clone();
        let bucket = self.bucket(&path).await?;
        let id = path.rsplit('/').next().unwrap_or_default().to_owned();
        let options = TransferOptions::default();
        let delivery = Delivery { path, id, generation: 0, length, hash, replaces, options };
        let upload = bucket.stage(&delivery, source).await?;
        bucket.commit(&delivery, upload, source, AfterDoubt::Repeat).await
    }

    /// Reads the whole object, and returns its version. `None` if it is missing or has other contents.
    pub async fn intact_version(&self, object: &ExpectedObject) -> Result<Option<String>> {
        if object.length <= SMALL_OBJECT_BYTES {
            let read = found(self.read_small_object(&object.path, object.length).await)?;
            let intact = read.filter(|(_, bytes)| object.hash.matches(bytes));
            return Ok(intact.map(|(version, _)| version));
        }
        let Some(file) = self.stat(&object.path).await?.filter(|file| file.length == object.length) else {
            return Ok(None);
        };
        let mut pieces = self.pieces(&file, 0..file.length);
        let mut hash = object.hash.verifier();
        while let Some(piece) = pieces.try_next().await? {
            hash.update(&piece);
        }
        Ok((hash.finish() == object.hash).then_some(file.version))
    }

    /// Returns the version and the bytes of an object. Reading stops once there are more than `length` bytes.
    pub async fn read_small_object(&self, path: &str, length: u64) -> Result<(String, Bytes)> {
        let bucket = self.bucket(path).await?;
        let (version, incoming) = bucket.open_object(path).await?;
        let mut pieces = self.site.pacer.pace(incoming.pieces);
        let mut bytes = Vec::new();
        while bytes.len() as u64 <= length
            && let Some(piece) = pieces.try_next().await?
        {
            bytes.extend_from_slice(&piece);
        }
        Ok((version, bytes.into()))
    }

    /// A missing object is not an error.
    pub async fn remove_object(&self, path: &str) -> Result<()> {
        let bucket = self.bucket(path).await?;
        found(bucket.remove_object(path).await).map(drop)
    }

    async fn bucket(&self, path: &str) -> Result<Arc<S3Client>> {
        check_path(path)?;
        let store = if let SiteLink::Bucket(bucket) = self.link().await? { bucket.into_store() } else { None };
        store.ok_or_else(|| SiteError::Invalid("an object store needs a site with an s3:// address".into()))
    }
}
