//! Tests of the order of writes, and of the requests that need random access.

use super::*;
use crate::attributes::RequestedAttributes;
use crate::responses::answers;
use crate::upload::message::Read;

fn inbox(is_append: bool) -> (Inbox, mpsc::UnboundedSender<Message>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let (answers, _) = answers();
    let extent = Extent::new(Arc::default(), is_append, false);
    let memory = UploadMemory::new(usize::MAX);
    let mut inbox = Inbox::new(receiver, answers, CancellationToken::new(), Arc::default(), memory, extent);
    inbox.begin_after(0);
    (inbox, sender)
}

fn write(offset: u64, data: &'static [u8]) -> Message {
    let pieces = vec![Bytes::from_static(data)];
    Message::Write(Write { id: 1, handle: 1, offset, pieces, length: data.len() }, None)
}

async fn all(inbox: &mut Inbox) -> (Vec<u8>, bool) {
    let mut bytes = Vec::new();
    while let Some(piece) = inbox.next().await {
        match piece {
            Ok(piece) => bytes.extend_from_slice(&piece),
            Err(_) => return (bytes, false),
        }
    }
    (bytes, true)
}

#[tokio::test]
async fn out_of_order_writes_are_reordered() {
    let (mut inbox, client) = inbox(false);
    for message in [write(2, b"cd"), write(6, b"g"), write(0, b"ab"), write(4, b"ef"), Message::Close(9)] {
        assert!(client.send(message).is_ok());
    }
    assert_eq!(all(&mut inbox).await, (b"abcdefg".to_vec(), true));
    assert_eq!(inbox.end, Some(End::Closed(9)));
}

#[tokio::test]
async fn a_write_that_is_still_arriving_yields_an_empty_piece() {
    let (mut inbox, client) = inbox(false);
    assert!(client.send(write(0, b"ab")).is_ok() && client.send(Message::Progress).is_ok());
    assert!(inbox.next().await.is_some_and(|piece| piece.is_ok_and(|piece| piece.is_empty())));
    assert!(client.send(Message::Close(9)).is_ok());
    assert_eq!(all(&mut inbox).await, (b"ab".to_vec(), true));
}

#[tokio::test]
async fn appended_bytes_go_to_the_end_regardless_of_their_offset() {
    let (mut inbox, client) = inbox(true);
    for message in [write(0, b"ab"), write(0, b"cd"), Message::Close(9)] {
        assert!(client.send(message).is_ok());
    }
    assert_eq!(all(&mut inbox).await, (b"abcd".to_vec(), true));
}

#[tokio::test]
async fn an_interrupted_upload_drops_its_last_byte() {
    for (data, kept) in [(&b"abc"[..], "ab"), (b"a", ""), (b"", "")] {
        let (mut inbox, client) = inbox(false);
        assert!(client.send(write(0, data)).is_ok());
        drop(client);
        assert_eq!(all(&mut inbox).await, (kept.as_bytes().to_vec(), true));
        assert_eq!(inbox.end, Some(End::Broken));
    }
}

#[tokio::test(start_paused = true)]
async fn the_held_back_byte_is_sent_when_a_paused_upload_continues() {
    let (mut inbox, client) = inbox(false);
    assert!(client.send(write(0, b"abc")).is_ok());
    assert_eq!(all(&mut inbox).await.0, b"ab");
    assert_eq!(inbox.end.take(), Some(End::Paused));
    assert!(client.send(write(3, b"d")).is_ok() && client.send(Message::Close(9)).is_ok());
    assert_eq!(all(&mut inbox).await, (b"cd".to_vec(), true));
}

#[tokio::test]
async fn a_gap_is_refused() {
    let (mut inbox, client) = inbox(false);
    assert!(client.send(write(1, b"b")).is_ok() && client.send(Message::Close(9)).is_ok());
    assert!(!all(&mut inbox).await.1);
}

fn resize(length: u64) -> Message {
    Message::Set(RequestedAttributes { length: Some(length), modified_ms: None })
}

fn read(offset: u64) -> Message {
    Message::Read(Read { id: 1, offset, length: 10 }, None)
}

#[tokio::test]
async fn only_a_request_that_goes_back_needs_random_access() {
    for (number, (messages, length)) in [
        (vec![write(0, b"ab"), write(1, b"x")], None),
        (vec![write(4, b"ef"), write(5, b"x")], None),
        (vec![write(4, b"ef"), write(3, b"xy")], None),
        (vec![write(0, b"ab"), read(1)], None),
        (vec![write(0, b"ab"), resize(1)], None),
        (vec![write(4, b"ef"), resize(5)], None),
        (vec![write(0, b"ab"), read(2), resize(2), write(2, b"c")], Some(3)),
        (vec![resize(0), write(0, b"ab")], Some(2)),
        (vec![resize(5), write(0, b"ab")], Some(5)),
    ]
    .into_iter()
    .enumerate()
    {
        let (mut inbox, client) = inbox(false);
        messages.into_iter().chain([Message::Close(9)]).for_each(|message| assert!(client.send(message).is_ok()));
        assert!(all(&mut inbox).await.1, "case {number}");
        assert_eq!((inbox.end == Some(End::Closed(9))).then(|| inbox.extent.length()), length, "case {number}");
    }
}

#[test]
fn stored_bytes_are_changed_only_by_a_client_that_has_read_them() {
    for (may_read, has_read, may_change) in [(true, true, true), (true, false, false), (false, true, false)] {
        let mut extent = Extent::new(Arc::default(), false, may_read);
        extent.begin_after(10);
        if has_read {
            extent.note_read();
        }
        assert!(extent.admit(10, 5).is_ok());
        assert_eq!(extent.admit(9, 1).is_ok(), may_change);
        assert_eq!(extent.reads_bytes(Read { id: 1, offset: 9, length: 2 }), may_read);
        assert!(extent.reads_bytes(Read { id: 1, offset: 10, length: 2 }));
    }
}
