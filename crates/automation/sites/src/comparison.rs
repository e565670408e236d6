//! Compares a file at a site with the one that was sent, as far as the server and the settings allow.

use std::sync::Arc;

use futures::TryStreamExt;

use crate::error::{Result, SiteError};
use crate::session::FileExistence;
use crate::{Delivery, RemoteFile, Session, Source};

/// How much a successful comparison was able to verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ComparisonDepth {
    Checksum,
    Size,
    /// The name exists.
    Name,
    /// The server provides no information about the file.
    Nothing,
}

impl ComparisonDepth {
    pub(crate) fn in_words(self) -> &'static str {
        match self {
            Self::Checksum => "size and SHA-256 compared",
            Self::Size => "size compared",
            Self::Name => "confirmed by the server, but not compared",
            Self::Nothing => "confirmed by the server, which does not allow a comparison",
        }
    }
}

impl Session {
    /// `Missing` and `Damaged` are verdicts; other errors mean that the comparison failed.
    pub(crate) async fn compare(
        &self,
        path: &str,
        delivery: &Delivery,
        reads: bool,
        source: Option<&dyn Source>,
    ) -> Result<ComparisonDepth> {
        let seen = match self.look(path).await? {
            FileExistence::File(file) => Some(file),
            FileExistence::Hidden => None,
            FileExistence::Absent => return Err(SiteError::Missing(path.into())),
        };
        match seen {
            _ if reads => self.compare_contents(path, seen, delivery, source).await.map(|()| ComparisonDepth::Checksum),
            None => Ok(ComparisonDepth::Nothing),
            Some(_) if self.site.config.settings.skip_size => Ok(ComparisonDepth::Name),
            Some(file) if file.length == delivery.length => Ok(ComparisonDepth::Size),
            Some(file) => Err(SiteError::WrongSize { path: path.into(), reported: file.length, sent: delivery.length }),
        }
    }

    /// Describes what the site has at the target path of a delivery whose outcome is unknown.
    pub async fn describe_target(&self, delivery: &Delivery) -> String {
        if self.settings().data_sets {
            return "z/OS does not show whether a data set is complete: ask the partner what has arrived".into();
        }
        match self.look(&delivery.path).await {
            Ok(FileExistence::Absent) => "the file is not there: ask the partner whether they have collected it".into(),
            Ok(FileExistence::File(file)) if file.length < delivery.length => format!(
                "the site has only {} of {} bytes under that name: ask the partner to remove that file",
                file.length, delivery.length
            ),
            Ok(FileExistence::File(file)) => {
                format!("a file of {} bytes has that name: ask the partner whether it is this one", file.length)
            }
            Ok(FileExistence::Hidden) | Err(_) => {
                "the site does not show whether it has the file: ask the partner".into()
            }
        }
    }

    async fn compare_contents(
        &self,
        path: &str,
        seen: Option<RemoteFile>,
        delivery: &Delivery,
        source: Option<&dyn Source>,
    ) -> Result<()> {
        let sent = RemoteFile { path: path.into(), length: delivery.length, modified_ms: None, version: String::new() };
        let advice = "if the site does not allow downloads, set `skip_checksum`";
        let mut pieces = self.whole(&sent, seen, 0, Arc::default()).map_err(|error| error.advising(advice));
        let mut hash = delivery.hash.verifier();
        let mut length = 0;
        while length <= delivery.length
            && let Some(piece) = pieces.try_next().await.or_else(|error| match error {
                // The checksum shows whether a changed size or time reflects a real change.
                SiteError::Changed(_) if length == delivery.length => Ok(None),
                error => Err(error),
            })?
        {
            length += piece.len() as u64;
            hash.update(&piece);
            if let Some(source) = source {
                source.advanced();
            }
        }
        if hash.finish() == delivery.hash { Ok(()) } else { Err(SiteError::Damaged(path.into())) }
    }
}
