//! Key files, expiry and revocation.

use flotilla_openpgp::{PgpError::*, is_private_key};

use crate::{gnupg::Gnupg, *};

#[test]
fn key_files_are_read_in_all_common_forms() {
    let mut gpg = Gnupg::new();
    gpg.passphrase = "secret";
    let key = gpg.generate("ed25519 sign never", &["cv25519 encr never"]);
    let armored = gpg.text("-a --export", b"");
    for text in [
        format!("\u{feff}{}", armored.replace('\n', "\r\n")),
        format!("Hello,\n\n{armored}\nRegards"),
        armored.trim().into(),
        armored.lines().map(|line| format!("> {line} \r\n")).collect(),
        armored.replace('\n', " "),
    ] {
        assert_eq!(PublicKey::parse(text.as_bytes()).unwrap().fingerprint(), key.fingerprint());
    }
    assert_eq!((key.user().as_str(), key.expires_ms(), key.is_revoked()), ("partner", None, false));
    assert_error!(PublicKey::parse(armored.repeat(2).as_bytes()), SeveralKeys);
    assert_error!(PublicKey::parse(b"hello"), NotAKey);
    assert_error!(PrivateKey::parse(armored.as_bytes(), None), NotPrivate);
    for export in ["--export-secret-keys", "-a --export-secret-keys", "--export-secret-subkeys"] {
        let secret = gpg.run(export, b"");
        assert!(is_private_key(&secret));
        assert_error!(PublicKey::parse(&secret), NotPublic);
        assert_error!(PrivateKey::parse(&secret, None), PassphraseRequired);
        assert_error!(PrivateKey::parse(&secret, Some("wrong")), WrongPassphrase);
        let stored = PrivateKey::parse(&secret, Some("secret")).unwrap().armored().unwrap();
        let private = PrivateKey::parse(stored.as_bytes(), None).unwrap();
        assert_eq!(decrypted(&gpg.run("-e -r partner", TEXT), &private, &[]).unwrap(), TEXT);
    }
}

#[test]
fn a_subkey_with_a_forged_binding_is_not_used() {
    let gpg = Gnupg::new();
    gpg.generate("ed25519 sign never", &["cv25519 encr never"]);
    let mut bytes = gpg.run("--export", b"");
    let inside_signature = bytes.len() - 5;
    bytes[inside_signature] ^= 1;
    assert_error!(encrypted(&PublicKey::parse(&bytes).unwrap(), NOW_MS), Unfit { .. });
}

#[test]
fn expiry_considers_subkeys_and_renewals() {
    let mut gpg = Gnupg::new();
    let old = gpg.generate("ed25519 sign 30d", &["cv25519 encr 20d", "cv25519 encr 10d"]);
    assert_eq!(old.expires_ms(), Some(NOW_MS + 20 * DAY_MS));
    assert_eq!(decrypted(&encrypted(&old, NOW_MS + 15 * DAY_MS).unwrap(), &gpg.private(), &[]).unwrap(), TEXT);
    assert_error!(encrypted(&old, NOW_MS + 20 * DAY_MS), Expired(_));
    assert_error!(signed(&gpg.private(), false, false, NOW_MS + 30 * DAY_MS), Expired(_));
    verified(&gpg.run("-s", TEXT), &old).unwrap();
    gpg.now_ms += 40 * DAY_MS;
    gpg.run(&format!("--quick-set-expire {} never", old.fingerprint()), b"");
    let late = gpg.run("-s", TEXT);
    assert_error!(verified(&late, &old), Expired(_));
    verified(&late, &gpg.public()).unwrap();
    assert!(old.missing_from(&gpg.public()).is_empty());
    assert_eq!(gpg.public().missing_from(&old), [format!("the later expiry of the key {}", old.fingerprint())]);
}

#[test]
fn revocation_voids_earlier_signatures_unless_the_key_was_only_superseded() {
    for (reason, superseded) in [(1, false), (2, true)] {
        let mut gpg = Gnupg::new();
        let old = gpg.generate("ed25519 sign never", &["cv25519 encr never"]);
        let early = gpg.run("-s", TEXT);
        gpg.now_ms += DAY_MS;
        let late = gpg.run("-s", TEXT);
        gpg.run("--command-fd 0 --edit-key partner", format!("key 1\nrevkey\ny\n{reason}\n\ny\nsave\n").as_bytes());
        assert!(!gpg.public().is_revoked());
        assert_error!(encrypted(&gpg.public(), gpg.now_ms), Revoked(_));
        gpg.run("--command-fd 0 --edit-key partner", format!("revkey\ny\n{reason}\n\ny\nsave\n").as_bytes());
        let key = PublicKey::parse(gpg.public().armored().unwrap().as_bytes()).unwrap();
        assert!(key.is_revoked());
        assert!(key.missing_from(&old).concat().starts_with("the revocation of the key"));
        assert_eq!(verified(&early, &key).is_ok(), superseded);
        assert_error!(verified(&late, &key), Revoked(_));
        assert_error!(signed(&gpg.private(), true, false, gpg.now_ms), Revoked(_));
    }
}

#[test]
fn elgamal_keys_get_a_specific_error_but_dsa_signatures_verify() {
    let gpg = Gnupg::new();
    let key = gpg.generate("dsa1024 sign never", &["elg1024 encr never"]);
    assert_error!(encrypted(&key, NOW_MS), ElGamal(_));
    assert_error!(decrypted(&gpg.run("-e -r partner", TEXT), &gpg.private(), &[]), ElGamal(_));
    verified(&gpg.run("-s", TEXT), &key).unwrap();
    assert_error!(key.check_usable(NOW_MS), ElGamal(_));
    assert_error!(gpg.private().check_usable(NOW_MS), ElGamal(_));
    let signing_part = PublicKey::parse(&gpg.run(&format!("--export {}!", key.fingerprint()), b"")).unwrap();
    signing_part.check_usable(NOW_MS).unwrap();
    assert!(key.missing_from(&signing_part).concat().starts_with("the subkey"));
    assert_error!(signing_part.check_encrypts(NOW_MS), Unfit { .. });
    verified(&gpg.run("-s", TEXT), &signing_part).unwrap();
}

#[test]
fn keys_that_cannot_be_used_are_recognised() {
    let gpg = Gnupg::new();
    let key = gpg.generate("ed25519 sign 30d", &["cv25519 encr 10d"]);
    key.check_usable(NOW_MS).unwrap();
    assert_error!(key.check_usable(NOW_MS + 10 * DAY_MS), Expired(_));
    gpg.private().check_usable(NOW_MS + 40 * DAY_MS).unwrap();
    let stub = gpg.run(&format!("--export-secret-subkeys {}!", key.fingerprint()), b"");
    assert_error!(PrivateKey::parse(&stub, None).unwrap().check_usable(NOW_MS), NoSecret(_));
    let brainpool = Gnupg::new().generate("ed25519 sign never", &["brainpoolP512r1 encr never"]);
    assert_error!(brainpool.check_usable(NOW_MS), UnsupportedAlgorithm(_));
    assert_error!(Gnupg::new().generate("ed25519 cert never", &[]).check_usable(NOW_MS), Unfit { .. });
}
