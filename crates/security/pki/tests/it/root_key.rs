//! A folder whose secrets are wrapped under a root key.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use flotilla_pki::{
    AuthorityParameters, ClusterSecret, KeyAlgorithm, LocalKeys, RootKey, SecretFileError, Store, StoreError,
    write_private,
};

fn all_text(folder: &Path) -> String {
    let text = |path: &Path| if path.is_dir() { all_text(path) } else { fs::read_to_string(path).unwrap() };
    fs::read_dir(folder).unwrap().map(|entry| text(&entry.unwrap().path())).collect()
}

fn digits(secret: &ClusterSecret) -> String {
    secret.to_text().lines().nth(1).unwrap().to_owned()
}

/// The samples were written with Python's `cryptography`, from the description of the format.
#[test]
fn the_golden_samples_of_both_versions_open() {
    let folder = tempfile::tempdir().unwrap();
    write_private(&folder.path().join("local-key"), include_bytes!("../golden/local-key-v1")).unwrap();
    write_private(&folder.path().join("taeh"), include_bytes!("../golden/taeh-v2")).unwrap();
    write_private(&folder.path().join("taeh.previous"), include_bytes!("../golden/taeh-v1")).unwrap();
    let store = Store::existing(folder.path());
    let root = RootKey::parse(&[1; 32]).unwrap();
    let wrapped = store.load_wrapped_keys().unwrap();
    let names: Vec<_> = wrapped.iter().map(|wrapped| wrapped.root_key_name()).collect();
    assert_eq!(names, [format!("the root key {}", root.fingerprint()), "version 7 of a key in Vault".to_owned()]);
    assert!(RootKey::generate().unwrap().open(&wrapped[0]).is_none());
    let secrets = store.with_local_keys(root.open(&wrapped[0]).unwrap()).load_secrets().unwrap();
    let of = |byte| ClusterSecret::from_bytes(vec![byte; 32].into()).unwrap();
    assert_eq!((secrets.current(), secrets.previous()), (&of(3), Some(&of(4))));
}

#[test]
fn wrapping_leaves_no_clear_secret_or_private_key() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path()).unwrap();
    let path = |name: &str| folder.path().join(name);
    let common_name = "ca".to_owned();
    let lifetime = Duration::from_secs(3600);
    store.create_authority(&AuthorityParameters { common_name, lifetime, algorithm: KeyAlgorithm::default() }).unwrap();
    fs::copy(path("ca.key"), path("local/x.key.next")).unwrap();
    let secrets = [(); 4].map(|()| ClusterSecret::generate().unwrap());
    for (name, secret) in ["taeh", "taeh.previous", "taeh.retired", ".taeh.77.new"].into_iter().zip(&secrets) {
        write_private(&path(name), secret.to_text().as_bytes()).unwrap();
    }
    store.keep_next_secret(&secrets[3]).unwrap();
    let clear_parts = || {
        let text = all_text(folder.path());
        secrets.iter().filter(|secret| text.contains(&digits(secret))).count() + text.matches("BEGIN PRIVATE").count()
    };
    assert_eq!(clear_parts(), 6);
    let mut replaced = fs::File::open(path("taeh")).unwrap();

    let store = store.with_local_keys(LocalKeys::generate().unwrap());
    store.wrap_secrets().unwrap();
    assert_eq!((clear_parts(), store.has_clear_secrets()), (0, false));
    let mut former = Vec::new();
    replaced.read_to_end(&mut former).unwrap();
    assert_eq!(former, vec![0; secrets[0].to_text().len()]);
    assert!(store.load_secrets().unwrap().all().eq(&secrets[..3]));

    assert_eq!(store.next_secret(&secrets[3].fingerprint()).unwrap().as_ref(), Some(&secrets[3]));
    store.keep_next_secret(&secrets[3]).unwrap();
    assert_eq!(clear_parts(), 0);
    store.adopt_secret(&secrets[3]).unwrap();
    assert_eq!(clear_parts(), 0);
    store.retire_secret().unwrap();
    assert_eq!(clear_parts(), 0);
    assert!(store.load_authority().unwrap().is_some());
}

#[test]
fn a_wrapped_secret_opens_only_with_its_local_key() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path()).unwrap();
    let secret = ClusterSecret::generate().unwrap();
    let [own, other] = [(); 2].map(|()| LocalKeys::generate().unwrap());
    store.clone().with_local_keys(own.clone()).save_secrets(&secret, None).unwrap();
    assert!(matches!(store.find_secrets(), Err(StoreError::Secret(SecretFileError::Wrapped { .. }))));
    assert!(matches!(store.load_wrapped_keys(), Err(StoreError::LocalKey { .. })));
    let wrong = store.clone().with_local_keys(other.clone());
    assert!(matches!(wrong.wrap_secrets(), Err(StoreError::Secret(SecretFileError::Unopened { .. }))));
    store.clone().with_local_keys(other.opening(&own)).wrap_secrets().unwrap();
    wrong.unwrap_secrets().unwrap();
    assert_eq!(fs::read_to_string(store.secret_path()).unwrap(), *secret.to_text());
}
