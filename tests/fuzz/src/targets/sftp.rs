//! SFTP packets: the requests that the server reads, and the responses that the site client reads.

use flotilla_file_space::partner::Home;
use flotilla_sftp::fuzzing::read_requests;
use flotilla_sites::fuzzing::{FuzzedFetch, fetch_over_sftp};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

use super::{assert_one_line, assert_storable, with_length};
use crate::stream::{TIMEOUT, block_on, piece_bytes};

const WRITE: u8 = 6;
/// The type, id, handle, offset and length of a WRITE.
const WRITE_HEAD_BYTES: usize = 25;

fn packet(kind: u8, fields: &[&[u8]]) -> Vec<u8> {
    with_length(&[&[kind, 0, 0, 0, 1][..], &fields.concat()].concat())
}

/// Attributes with all optional parts.
fn attributes(length: u64, mode: u32) -> Vec<u8> {
    let numbers = [1000, 1000, mode, 1_800_000_000, 1_800_000_001, 1].map(u32::to_be_bytes).concat();
    [&[0x80, 0, 0, 0x0f][..], &length.to_be_bytes(), &numbers, &with_length(b"name"), &with_length(b"value")].concat()
}

/// Splits off the first packet and returns it without its length. An incomplete packet stays in `rest`.
fn take_packet<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, after) = rest.split_first_chunk()?;
    let (packet, after) = after.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    *rest = after;
    Some(packet)
}

pub(super) fn requests() -> Vec<Vec<u8>> {
    let path = with_length("~/in/../ä/./b.csv".as_bytes());
    let handle = with_length(&[0, 0, 0, 1]);
    let upload = [
        packet(1, &[]),
        packet(3, &[&path, &[0, 0, 0, 0x1a], &attributes(5, 0o644)]),
        packet(WRITE, &[&handle, &[0; 8], &with_length(b"hello")]),
        packet(WRITE, &[&handle, &[0; 8], &with_length(b"a"), b"padding"]),
        packet(10, &[&handle, &attributes(5, 0o644)]),
        packet(4, &[&handle]),
    ];
    vec![
        upload.concat(),
        packet(9, &[&path, &attributes(0, 0o755)]),
        packet(17, &[&with_length(&[b'x'; 255])]),
        packet(200, &[&with_length(b"posix-rename@openssh.com"), &path, &path]),
    ]
}

/// Checks that the parsed requests match the input's packets, however the channel splits the input. Accepted paths must be storable.
pub(super) fn check_requests(input: &[u8]) -> bool {
    let requests = read_requests([input].into_iter());
    assert_eq!(read_requests(input.chunks(piece_bytes(input))), requests);
    let mut rest = input;
    for request in &requests {
        let packet = take_packet(&mut rest).expect("each request is a complete packet");
        assert_eq!(request.kind, packet[0]);
        assert_eq!(request.id, packet[1..].first_chunk().copied().map(u32::from_be_bytes));
        let mut fields = packet.get(if request.kind == WRITE { WRITE_HEAD_BYTES - 4 } else { 5 }..).unwrap_or_default();
        assert_eq!(request.subject.as_deref(), take_packet(&mut fields));
        if let Some(Ok(path)) = request.subject.as_deref().map(|raw| Home::default().resolve(raw)) {
            assert_storable(&path);
            assert_eq!(Home::default().resolve(format!("/{path}").as_bytes()).ok(), Some(path));
        }
    }
    !requests.is_empty() && rest.is_empty()
}

pub(super) fn answers() -> Vec<Vec<u8>> {
    let status = |code: u8| packet(101, &[&[0, 0, 0, code], &with_length(b"text"), &with_length(b"en")]);
    let entry = |name: &[u8], mode| [with_length(name), with_length(b"long name"), attributes(5, mode)].concat();
    let handle = packet(102, &[&with_length(b"h")]);
    let names =
        packet(104, &[&[0, 0, 0, 3], &entry(b"a", 0o100_644), &entry(b"b", 0o040_755), &entry(b"\xff", 0o100_644)]);
    let listing = [handle.clone(), names, status(1), status(0)].concat();
    let file = |length| packet(105, &[&attributes(length, 0o100_644)]);
    let data = |bytes: &[u8]| packet(103, &[&with_length(bytes)]);
    vec![
        [listing.clone(), file(0)].concat(),
        [listing.clone(), file(5), handle.clone(), data(b"hel"), data(b"lo")].concat(),
        [listing, file(40_000), handle, data(b"short"), status(1), status(1)].concat(),
    ]
}

/// Checks that the client terminates, returns no more than the server has sent or announced, and reports errors on one line.
pub(super) fn check_answers(input: &[u8]) -> bool {
    let (client, server) = tokio::io::duplex(1 << 20);
    match block_on(async { tokio::join!(fetch_over_sftp(client, TIMEOUT), answer_requests(server, input)).0 }) {
        Ok(FuzzedFetch { names, length, contents }) => {
            let bytes = contents.len();
            assert!(bytes as u64 <= length, "{bytes} bytes of a file of {length}");
            assert!(bytes + names.iter().map(|name| 12 + name.len()).sum::<usize>() <= input.len());
            true
        }
        Err(error) => {
            assert_one_line(&error.to_string());
            false
        }
    }
}

/// Sends the next packet of the input for each request, with the request's id. Ends when the client has closed the stream.
async fn answer_requests(mut stream: DuplexStream, mut rest: &[u8]) -> std::io::Result<()> {
    loop {
        let mut request = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut request).await?;
        let Some(answer) = take_packet(&mut rest) else {
            stream.write_all(rest).await?;
            stream.shutdown().await?;
            return stream.read_to_end(&mut request).await.map(drop);
        };
        let mut answer = with_length(answer);
        if let Some(id) = answer.get_mut(5..9) {
            id.copy_from_slice(&request[1..5]);
        }
        stream.write_all(&answer).await?;
    }
}
