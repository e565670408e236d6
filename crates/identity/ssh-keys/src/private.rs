//! The private key with which a node logs in to a site, in OpenSSH, OpenSSL or PuTTY format.
//!
//! A passphrase is used once, when the key is stored. The key is then sealed like any other secret.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use flotilla_pki::EncryptedKeyError;
use md5::{Digest, Md5};
use russh::keys::ssh_key::{Kdf, LineEnding};
use russh::keys::{Algorithm, PrivateKey, decode_secret_key};
use zeroize::Zeroizing;

const PUTTY: &str = "PuTTY-User-Key-File-";
// These limits allow a few seconds of work. The defaults of ssh-keygen and PuTTYgen take a tenth of a second.
const BCRYPT_ROUNDS_MAX: u32 = 1000;
const ARGON2_KIB_MAX: u64 = 128 << 10;
const ARGON2_WORK_KIB_MAX: u64 = 4 << 20;

/// Why the input cannot be read as a private key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginKeyError {
    #[error("this is a public key; provide the private key")]
    Public,
    #[error("this is not an RSA, ECDSA or Ed25519 private key in OpenSSH, PEM or PuTTY format")]
    Unreadable,
    #[error("the key is encrypted; provide its passphrase too")]
    PassphraseNeeded,
    #[error("the passphrase does not decrypt the key")]
    WrongPassphrase,
    #[error("decrypting the key would take too much work; provide a copy of the key without a passphrase")]
    TooCostly,
    #[error("the key's cipher is not supported; provide a copy of the key without a passphrase")]
    UnknownCipher,
}

/// Distinguishes a key file from a password.
pub fn is_private_key(secret: &str) -> bool {
    secret.contains("-----BEGIN ") || secret.contains(PUTTY)
}

/// Returns the key in OpenSSH format, without a passphrase.
pub fn unlock_private_key(text: &str, passphrase: Option<&str>) -> Result<Zeroizing<String>, LoginKeyError> {
    let text = Zeroizing::new(text.trim().replace("\r\n", "\n"));
    let key = if text.starts_with(PUTTY) { from_putty(&text, passphrase)? } else { from_pem(&text, passphrase)? };
    if !matches!(key.algorithm(), Algorithm::Ed25519 | Algorithm::Ecdsa { .. } | Algorithm::Rsa { .. }) {
        return Err(LoginKeyError::Unreadable);
    }
    key.to_openssh(LineEnding::LF).map_err(|_| LoginKeyError::Unreadable)
}

fn from_putty(text: &str, passphrase: Option<&str>) -> Result<PrivateKey, LoginKeyError> {
    let header = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    if header("Encryption").is_none_or(|cipher| cipher == "none") {
        return decode_secret_key(text, None).map_err(|_| LoginKeyError::Unreadable);
    }
    let number = |name: &str| header(name).and_then(|value| value.parse::<u64>().ok()).unwrap_or_default();
    let memory_kib = number("Argon2-Memory");
    if memory_kib > ARGON2_KIB_MAX || memory_kib.saturating_mul(number("Argon2-Passes")) > ARGON2_WORK_KIB_MAX {
        return Err(LoginKeyError::TooCostly);
    }
    let passphrase = passphrase.ok_or(LoginKeyError::PassphraseNeeded)?;
    decode_secret_key(text, Some(passphrase)).map_err(|_| LoginKeyError::WrongPassphrase)
}

fn from_pem(text: &str, passphrase: Option<&str>) -> Result<PrivateKey, LoginKeyError> {
    let blocks = pem::parse_many(text).unwrap_or_default();
    let Some(block) = blocks.iter().find(|block| block.tag().ends_with("PRIVATE KEY")) else {
        let is_public = text.contains("PUBLIC KEY") || crate::parse_public_key(text).is_ok();
        return Err(if is_public { LoginKeyError::Public } else { LoginKeyError::Unreadable });
    };
    let passphrase = || passphrase.ok_or(LoginKeyError::PassphraseNeeded);
    let plain =
        |der: &[u8]| decode_secret_key(&Zeroizing::new(pem::encode(&pem::Pem::new(block.tag(), der))), None).ok();
    match (block.tag(), block.headers().get("DEK-Info")) {
        ("OPENSSH PRIVATE KEY", _) => {
            let key = PrivateKey::from_bytes(block.contents()).map_err(|_| LoginKeyError::Unreadable)?;
            match key.kdf() {
                _ if !key.is_encrypted() => Ok(key),
                Kdf::Bcrypt { rounds, .. } if *rounds > BCRYPT_ROUNDS_MAX => Err(LoginKeyError::TooCostly),
                _ if key.cipher().as_str().starts_with("3des") => Err(LoginKeyError::UnknownCipher),
                _ => russh::keys::decode_openssh(block.contents(), Some(passphrase()?))
                    .map_err(|_| LoginKeyError::WrongPassphrase),
            }
        }
        ("ENCRYPTED PRIVATE KEY", _) => {
            let opened = flotilla_pki::PrivateKey::from_encrypted_der(block.contents(), passphrase()?);
            let key = opened.map_err(|error| match error {
                EncryptedKeyError::TooCostly => LoginKeyError::TooCostly,
                EncryptedKeyError::Unsupported => LoginKeyError::UnknownCipher,
                EncryptedKeyError::Damaged => LoginKeyError::Unreadable,
                _ => LoginKeyError::WrongPassphrase,
            })?;
            decode_secret_key(&key.to_pem(), None).map_err(|_| LoginKeyError::Unreadable)
        }
        (_, Some(cipher)) => {
            plain(&decrypt_older_pem(cipher, block.contents(), passphrase()?)?).ok_or(LoginKeyError::WrongPassphrase)
        }
        (_, None) => plain(block.contents()).ok_or(LoginKeyError::Unreadable),
    }
}

/// Decrypts a block whose `DEK-Info` header gives the cipher and its initialisation vector (RFC 1421).
fn decrypt_older_pem(header: &str, sealed: &[u8], passphrase: &str) -> Result<Zeroizing<Vec<u8>>, LoginKeyError> {
    let (cipher, vector) = header.split_once(',').ok_or(LoginKeyError::Unreadable)?;
    let vector = hex::decode(vector.trim()).map_err(|_| LoginKeyError::Unreadable)?;
    let salt = vector.get(..8).ok_or(LoginKeyError::Unreadable)?;
    // OpenSSL's `EVP_BytesToKey`, with MD5 and one round.
    let mut key = Zeroizing::new(Vec::with_capacity(32));
    while key.len() < 32 {
        let next = Md5::new().chain_update(key.as_slice()).chain_update(passphrase).chain_update(salt).finalize();
        key.extend_from_slice(&next);
    }
    let opened = match cipher {
        "AES-128-CBC" => decrypt::<aes::Aes128>(&key[..16], &vector, sealed),
        "AES-192-CBC" => decrypt::<aes::Aes192>(&key[..24], &vector, sealed),
        "AES-256-CBC" => decrypt::<aes::Aes256>(&key, &vector, sealed),
        "DES-EDE3-CBC" => decrypt::<des::TdesEde3>(&key[..24], &vector, sealed),
        _ => return Err(LoginKeyError::UnknownCipher),
    };
    opened.map(Zeroizing::new).ok_or(LoginKeyError::WrongPassphrase)
}

fn decrypt<C: BlockCipherDecrypt + KeyInit>(key: &[u8], vector: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    cbc::Decryptor::<C>::new_from_slices(key, vector).ok()?.decrypt_padded_vec::<Pkcs7>(sealed).ok()
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use super::*;

    fn shell(folder: &Path, script: &str) -> String {
        let output = Command::new("sh").args(["-ec", script]).current_dir(folder).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    fn public(private: &str) -> String {
        let mut key = PrivateKey::from_openssh(private).unwrap().public_key().clone();
        key.set_comment("");
        key.to_openssh().unwrap()
    }

    #[test]
    fn keys_from_real_programs_decrypt_only_with_their_passphrase() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let keygen =
            |options: &str| format!("cp key copy; ssh-keygen -q -p -N 'pass word' {options} -f copy >&2; cat copy");
        let openssl = |cipher: &str| format!("openssl pkey -in key -traditional -{cipher} -passout file:phrase");
        let putty =
            |options: &str| format!("puttygen key -P --new-passphrase phrase --ppk-param {options} -o copy; cat copy");
        let anywhere = [keygen("-a 1"), putty("version=2"), putty("version=3,memory=64,passes=1")];
        let in_pem = [keygen("-m PEM"), keygen("-m PKCS8"), openssl("aes192"), openssl("aes256"), openssl("des3")];
        for kind in ["ed25519", "ecdsa -m PEM", "rsa -b 2048 -m PEM"] {
            let make = format!(
                "rm -f key; echo 'pass word' > phrase; ssh-keygen -q -t {kind} -N '' -C '' -f key; cat key.pub"
            );
            let expected = shell(folder, &make);
            for script in ["cat key", "puttygen key -o copy; cat copy"] {
                for passphrase in [None, Some("not needed")] {
                    let key = unlock_private_key(&shell(folder, script), passphrase).unwrap();
                    assert_eq!(public(&key), expected.trim(), "{kind}: {script}");
                }
            }
            for script in anywhere.iter().chain(in_pem.iter().filter(|_| kind != "ed25519")) {
                let text = shell(folder, script).replace('\n', "\r\n");
                assert!(is_private_key(&text));
                let open = |passphrase| unlock_private_key(&text, passphrase).map(|key| public(&key));
                assert_eq!(open(Some("pass word")).as_deref(), Ok(expected.trim()), "{kind}: {script}");
                assert_eq!(open(Some("wrong")), Err(LoginKeyError::WrongPassphrase), "{kind}: {script}");
                assert_eq!(open(None), Err(LoginKeyError::PassphraseNeeded), "{kind}: {script}");
            }
            assert_eq!(unlock_private_key(&expected, None), Err(LoginKeyError::Public));
        }
    }

    #[test]
    fn keys_that_are_damaged_or_too_costly_to_decrypt_are_refused() {
        let key = crate::begin_client_key("").unwrap().private;
        for text in ["", "password", &key[..key.len() / 2]] {
            assert_eq!(unlock_private_key(text, None), Err(LoginKeyError::Unreadable), "{text}");
        }
        let costly =
            format!("{PUTTY}3: ssh-ed25519\nEncryption: aes256-cbc\nArgon2-Memory: 1048576\nArgon2-Passes: 1\n");
        assert_eq!(unlock_private_key(&costly, Some("x")), Err(LoginKeyError::TooCostly));
    }
}
