//! The command of the manual accepts genuine receipts, and no others.

use std::process::Command as Program;

use flotilla_model::{AuditChange, AuditKey, ChangeAuditLog, Command, Sealed, State};
use flotilla_pki::{ClusterSecret, Purpose, SecretSet};
use flotilla_receipts::{Reader, Signer, SigningError};
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::Value;

use crate::scene::{FIRST, NOW_MS, Scene, upload};

const VERIFY: &str = "openssl cms -verify -inform DER -in transfer-17.p7m -CAfile receipts.pem -no-CApath -no-CAstore";

/// The content, if OpenSSL accepts the receipt.
fn verified(receipt: &[u8], certificates: &str) -> Option<Value> {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("transfer-17.p7m"), receipt).unwrap();
    std::fs::write(dir.path().join("receipts.pem"), certificates).unwrap();
    let output = Program::new("openssl").args(VERIFY.split(' ').skip(1)).current_dir(dir.path()).output().unwrap();
    output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap())
}

fn secrets() -> SecretSet {
    SecretSet::new(ClusterSecret::generate().unwrap())
}

fn replace_key(scene: &mut Scene, secrets: &SecretSet) -> Signer {
    let seed: [u8; 32] = ring::rand::generate(&SystemRandom::new()).unwrap().expose();
    let public = Ed25519KeyPair::from_seed_unchecked(&seed).unwrap().public_key().as_ref().to_vec();
    let private = secrets.current().derive(Purpose::SealedValues).seal(AuditKey::SEALING_CONTEXT, &seed).unwrap();
    let change = AuditChange::ReplaceKey(AuditKey { public, private: Sealed(private), created_ms: NOW_MS });
    scene.apply(Command::Audit(ChangeAuditLog { change, now_ms: NOW_MS }));
    Signer::open(&scene.state, secrets).unwrap()
}

fn receipt(scene: &Scene, signer: &Signer) -> Vec<u8> {
    signer.sign(&scene.statement(FIRST, &Reader::Administrator).unwrap()).unwrap()
}

#[test]
fn a_receipt_verifies_until_a_byte_of_its_statement_or_signature_is_changed() {
    assert!(include_str!("../../../../../docs/how-to/receipts.md").contains(VERIFY));
    let mut scene = Scene::new();
    scene.store(upload("Bestellung ä.csv", 1));
    let signer = replace_key(&mut scene, &secrets());
    let receipt = receipt(&scene, &signer);
    let certificate = signer.certificate_pem();
    assert_eq!(verified(&receipt, &certificate), Some(scene.read(FIRST, &Reader::Administrator)));
    let place = |text: &str| receipt.windows(text.len()).position(|window| window == text.as_bytes()).unwrap();
    for at in [place("flotilla receipt 1"), place("010101"), place("completed"), receipt.len() - 1] {
        let mut changed = receipt.clone();
        changed[at] ^= 1;
        assert_eq!(verified(&changed, &certificate), None, "byte {at}");
    }
}

#[test]
fn the_certificate_depends_only_on_the_key_and_old_receipts_stay_valid() {
    let mut scene = Scene::new();
    let secrets = secrets();
    scene.store(upload("order.csv", 1));
    assert!(matches!(Signer::open(&scene.state, &secrets), Err(SigningError::NoKey)));
    let signer = replace_key(&mut scene, &secrets);
    let old = receipt(&scene, &signer);
    let old_certificate = signer.certificate_pem();

    let mut snapshot = Vec::new();
    scene.state.encode_snapshot(&mut snapshot).unwrap();
    let restored = State::decode_snapshot(&mut snapshot.as_slice()).unwrap();
    assert_eq!(Signer::open(&restored, &secrets).unwrap().certificate_pem(), old_certificate);
    assert!(matches!(Signer::open(&restored, &self::secrets()), Err(SigningError::Unsealed)));

    let signer = replace_key(&mut scene, &secrets);
    let new = receipt(&scene, &signer);
    let new_certificate = signer.certificate_pem();
    let both = format!("{old_certificate}{new_certificate}");
    for (certificates, expected) in
        [(old_certificate, [true, false]), (new_certificate, [false, true]), (both, [true, true])]
    {
        assert_eq!([&old, &new].map(|receipt| verified(receipt, &certificates).is_some()), expected);
    }
}
