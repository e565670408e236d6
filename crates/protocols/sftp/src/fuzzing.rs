//! Entry points for the fuzz targets in `tests/fuzz`: the server's private parsers, with plain arguments and results.

use bytes::Bytes;
use flotilla_sftp_codec::{Fields, Malformed, kind};

use crate::attributes::RequestedAttributes;
use crate::wire::{Packet, Packets};

/// The fields of one request. A field is `None` if the request lacks it, or is malformed at or before that field.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct FuzzedRequest {
    pub kind: u8,
    pub id: Option<u32>,
    /// The data of a WRITE, or the first string of another request.
    pub subject: Option<Vec<u8>>,
    /// The length and modification time from the attributes.
    pub attributes: Option<(Option<u64>, Option<u64>)>,
}

/// Reads the requests of a channel, up to the first malformed packet. For tests.
pub fn read_requests<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> Vec<FuzzedRequest> {
    let mut packets = Packets::default();
    let mut requests = Vec::new();
    for piece in pieces {
        packets.push(Bytes::copy_from_slice(piece));
        loop {
            let mut request = FuzzedRequest::default();
            match packets.next() {
                Ok(Some(Packet::Write(write))) => {
                    (request.kind, request.id) = (kind::WRITE, Some(write.id));
                    request.subject = Some(write.pieces.concat());
                }
                Ok(Some(Packet::Other(kind, fields))) => {
                    request.kind = kind;
                    // A malformed field does not end the channel.
                    let _ = read_fields(&mut request, fields);
                }
                Ok(None) => break,
                Err(Malformed) => return requests,
            }
            requests.push(request);
        }
    }
    requests
}

fn read_fields(request: &mut FuzzedRequest, mut fields: Fields) -> Result<(), Malformed> {
    request.id = Some(fields.u32()?);
    request.subject = Some(fields.string()?.to_vec());
    if request.kind == kind::OPEN {
        fields.u32()?;
    }
    if matches!(request.kind, kind::OPEN | kind::SETSTAT | kind::FSETSTAT) {
        let wanted = RequestedAttributes::read(&mut fields)?;
        request.attributes = Some((wanted.length, wanted.modified_ms));
    }
    Ok(())
}
