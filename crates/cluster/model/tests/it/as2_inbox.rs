//! Received AS2 messages: repetitions, names, receipts, and the limits of both tables.

use flotilla_model::*;

use crate::automation::{apply, cluster};
use crate::common::{CREATED_MS, account, name, passes, path, set, stored};

const DAY_MS: u64 = 86_400_000;

fn message(partner: &str, message_id: &str, blob: u128, receipt_url: Option<&str>) -> Command {
    message_for("b", partner, message_id, blob, receipt_url)
}

fn message_for(account: &str, partner: &str, message_id: &str, blob: u128, receipt_url: Option<&str>) -> Command {
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored(account, "order.edi", blob, 1) else {
        unreachable!()
    };
    let file = FileStored { protocol: Protocol::As2, condition: PutCondition::MustNotExist, ..file };
    let receipt = As2Receipt { mic: "AA==, sha-256".to_owned(), is_signed: true, document: format!("receipt {blob}") };
    Command::As2(As2Command::StoreAs2Message(Box::new(StoreAs2Message {
        file: StoreFile { account_created_ms: None, client_modified_ms: None, file, login: None },
        arrival: As2Arrival {
            partner: name(partner),
            message_id: message_id.to_owned(),
            protection: "signed".to_owned(),
            receipt: Some(receipt),
        },
        receipt_url: receipt_url.map(str::to_owned),
    })))
}

fn delivery(document: &str) -> As2ReceiptDelivery {
    let message_id = "1@x".to_owned();
    let url = "https://x/".to_owned();
    As2ReceiptDelivery { partner: name("ann"), message_id, url, document: document.to_owned() }
}

pub(crate) fn samples() -> [Command; 2] {
    let queue = Command::As2(QueueAs2Receipt {
        account: name("b"),
        delivery: delivery("no"),
        node: NodeId(1),
        now_ms: CREATED_MS,
    });
    [message("ann", "1@x", 70, Some("https://x/")), queue]
}

/// Adds a row to both tables, and no event.
pub(crate) fn fill(state: &mut State) {
    apply(state, [account("shop"), message_for("shop", "ann", "1@x", 9070, None)]);
}

pub(crate) fn is_filled(state: &State) -> bool {
    transfer_of(state, "ann", "1@x").is_some_and(|transfer| state.as2.arrival(transfer).is_some())
}

fn transfer_of(state: &State, partner: &str, message_id: &str) -> Option<TransferId> {
    state.as2.message(&name(partner), message_id).map(|(transfer, _)| transfer)
}

/// The receipts that wait in the queue.
fn queued(state: &State) -> Vec<As2ReceiptDelivery> {
    let events = state.queue.events().values().filter(|event| event.route.steps[0].kind() == "as2-receipt");
    events.map(|event| serde_json::from_slice(&event.data().unwrap().read().unwrap()).unwrap()).collect()
}

#[test]
fn a_message_id_is_stored_once_for_each_partner() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let first = message("ann", "1@x", 70, Some("https://x/"));
    // The second proposal is a retry after a lost response.
    apply(&mut state, [first.clone(), first]);
    let digest = state.digest();
    assert_eq!(state.apply(&message("ann", "1@x", 71, Some("https://x/"))), Err(Rejection::ConditionFailed));
    assert_eq!((state.digest(), queued(&state)), (digest, vec![delivery("receipt 70")]));

    apply(&mut state, [message("bob", "1@x", 72, None), message("ann", "1@X", 73, None)]);
    let blob_at = |file| state.file(&name("b"), &path(file)).map(|file| file.blob.0);
    assert_eq!(["order.edi", "order (2).edi", "order (3).edi"].map(blob_at), [Some(70), Some(72), Some(73)]);
    let arrival = state.as2.arrival(transfer_of(&state, "bob", "1@x").unwrap()).unwrap();
    assert_eq!(arrival.receipt.as_ref().unwrap().document, "receipt 72");
    assert_eq!(queued(&state).len(), 1);
}

#[test]
fn a_message_whose_receipt_cannot_be_queued_leaves_nothing() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let [_, queue] = samples();
    apply(&mut state, [queue, set(parameter_names::MAX_EVENTS, 1)]);
    let digest = state.digest();
    let refused = state.apply(&message("ann", "1@x", 70, Some("https://x/")));
    assert!(matches!(refused, Err(Rejection::Queue(QueueFull { .. }))), "{refused:?}");
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_busy_partner_displaces_only_its_own_rows() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [set(parameter_names::MAX_AS2_IDS, 4), set(parameter_names::MAX_AS2_RECEIPTS, 3)]);
    apply(&mut state, [message("quiet", "0", 70, None)]);
    assert!(!state.as2.is_inbox_full(&state.parameters));
    apply(&mut state, (1..=5).map(|number: u128| message("busy", &number.to_string(), 70 + number, None)));
    assert!(state.as2.is_inbox_full(&state.parameters));
    for (partner, message_id, is_known, has_receipt) in [
        ("quiet", "0", true, true),
        ("busy", "2", false, false),
        ("busy", "3", true, false),
        ("busy", "4", true, true),
        ("busy", "5", true, true),
    ] {
        let transfer = transfer_of(&state, partner, message_id);
        let arrival = transfer.and_then(|transfer| state.as2.arrival(transfer));
        assert_eq!((transfer.is_some(), arrival.is_some()), (is_known, has_receipt), "{partner} {message_id}");
    }
}

#[test]
fn a_receipt_goes_with_its_transfer_and_a_message_id_with_its_age() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [message("ann", "1", 70, None)]);
    let first = transfer_of(&state, "ann", "1").unwrap();
    let transfers = state.transfers.len() as u64;
    apply(&mut state, [set(parameter_names::MAX_TRANSFERS, transfers), message("ann", "2", 71, None)]);
    assert!(!state.transfers.contains(&first) && state.as2.arrival(first).is_none());
    let second = transfer_of(&state, "ann", "2").unwrap();
    passes(&mut state, 29 * DAY_MS);
    assert_eq!(transfer_of(&state, "ann", "1"), Some(first));
    passes(&mut state, 2 * DAY_MS);
    state.check_invariants().unwrap();
    assert_eq!([transfer_of(&state, "ann", "1"), transfer_of(&state, "ann", "2")], [None, None]);
    assert!(state.as2.arrival(second).is_some());
}

#[test]
fn a_snapshot_keeps_messages_and_receipts() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, samples());
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    let mut read = State::decode_snapshot(&mut bytes.as_slice()).unwrap();
    read.check_invariants().unwrap();
    let transfer = transfer_of(&read, "ann", "1@x").unwrap();
    assert_eq!(read.as2.arrival(transfer), Some(state.as2.arrival(transfer).unwrap()));
    assert_eq!(read.apply(&message("ann", "1@x", 71, None)), Err(Rejection::ConditionFailed));
}
