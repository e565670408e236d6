//! Entry points for the fuzz targets in `tests/fuzz`: the parsers of replies and listings.

use super::listing_lines::{ListingFormat, ListingParser};
use super::reply::{FtpCommandLine, ReplyAssembler};
use crate::SiteError;

/// Everything that the client reads from one reply.
#[derive(Debug, PartialEq, Eq)]
pub struct FuzzedSiteReply {
    pub code: u16,
    pub port: Option<u16>,
    /// The command that enters the folder which the reply names.
    pub command: Option<Vec<u8>>,
    pub errors: [String; 2],
}

/// One entry of a listing.
#[derive(Debug, PartialEq, Eq)]
pub struct FuzzedListingLine {
    pub name: String,
    pub length: Option<u64>,
    pub modified_ms: Option<u64>,
    /// The command that downloads the entry.
    pub command: Option<Vec<u8>>,
}

fn command(verb: &'static str, argument: &str) -> Option<Vec<u8>> {
    FtpCommandLine::new(verb, argument).ok().map(|line| line.as_bytes().to_vec())
}

/// Reads the replies of a control connection, in pieces of the given size. For tests.
pub fn read_replies(bytes: &[u8], piece_bytes: usize) -> Result<Vec<FuzzedSiteReply>, SiteError> {
    let mut assembler = ReplyAssembler::default();
    let mut replies = Vec::new();
    for mut piece in bytes.chunks(piece_bytes) {
        while !piece.is_empty() {
            let (taken, reply) = assembler.feed(piece)?;
            piece = &piece[taken..];
            replies.extend(reply.map(|reply| FuzzedSiteReply {
                code: reply.code,
                port: reply.passive_port(),
                command: reply.quoted_path().and_then(|path| command("CWD", &path)),
                errors: [reply.error("/a").to_string(), reply.login_error().to_string()],
            }));
        }
    }
    Ok(replies)
}

/// Reads the output of `MLSD` or `LIST`, in pieces of the given size. For tests.
pub fn read_listing(bytes: &[u8], is_mlsd: bool, piece_bytes: usize) -> Result<Vec<FuzzedListingLine>, SiteError> {
    let mut parser = ListingParser::new(if is_mlsd { ListingFormat::Facts } else { ListingFormat::Columns });
    bytes.chunks(piece_bytes).try_for_each(|piece| parser.feed(piece))?;
    let lines = parser.finish()?.into_iter().map(|line| FuzzedListingLine {
        command: command("RETR", &line.name),
        name: line.name,
        length: line.length,
        modified_ms: line.modified_ms,
    });
    Ok(lines.collect())
}
