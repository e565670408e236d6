//! Starts and changes of a node's folder with key files, without a node.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use flotilla_config::NodeFile;
use flotilla_pki::{ClusterSecret, RootKey, write_private};
use tempfile::TempDir;

use super::change::NodeFolder;
use super::*;

struct Host {
    folder: TempDir,
    dir: DataDir,
    secret: ClusterSecret,
}

impl Host {
    /// A stopped node with two secrets. `key` is the name of its key file.
    fn new(key: Option<&str>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::create(&folder.path().join("node")).unwrap();
        let source = key.map(|name| RootKeySource::File(folder.path().join(name)));
        let store = Protection::of_new_node(&dir, source.as_ref()).unwrap().apply().unwrap();
        let [secret, previous] = [(); 2].map(|()| ClusterSecret::generate().unwrap());
        store.save_secrets(&secret, Some(&previous)).unwrap();
        let text = NodeFile::new("localhost").data_dir(".").root_key(source.as_ref()).render();
        dir.write(&dir.config_file(), text.as_bytes()).unwrap();
        Self { folder, dir, secret }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn start(&self) -> Result<Store, RootKeyError> {
        let store = open_at_start(&self.dir, NodeConfig::load(&self.dir.config_file())?.node.root_key.as_ref())?;
        assert_eq!(store.load_secrets()?.current(), &self.secret);
        Ok(store)
    }

    fn change(&self, change: &RootKeyChange) -> Result<RootKeyReport, RootKeyError> {
        change_root_key(&self.dir.config_file(), change)
    }

    fn files(&self) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
        let paths = fs::read_dir(self.dir.pki()).unwrap().map(|entry| entry.unwrap().path());
        paths.chain([self.dir.config_file()]).map(|path| (path.clone(), fs::read(path).ok())).collect()
    }
}

#[test]
fn the_node_starts_after_any_step_of_a_change_and_the_change_can_be_repeated() {
    let set: fn(&Host) -> RootKeyChange = |host| RootKeyChange::Set(RootKeySource::File(host.path("new")));
    let rotate: fn(&Host) -> RootKeyChange = |_| RootKeyChange::Rotate;
    let remove: fn(&Host) -> RootKeyChange = |_| RootKeyChange::Remove;
    for (key, change, is_running, steps) in [
        (None, set, false, 4),
        (None, set, true, 2),
        (Some("old"), set, false, 6),
        (Some("old"), set, true, 4),
        (Some("old"), rotate, false, 6),
        (Some("old"), rotate, true, 4),
        (Some("old"), remove, false, 3),
    ] {
        for done in 0..=steps {
            let host = Host::new(key);
            let change = change(&host);
            let (node, turn) = NodeFolder::open(&host.dir.config_file()).unwrap();
            let plan = node.plan(&change, is_running).unwrap();
            assert_eq!(plan.steps.len(), steps, "{change:?}");
            plan.steps[..done].iter().for_each(|step| step.carry_out(&node.store).unwrap());
            drop(turn);
            host.start().unwrap_or_else(|error| panic!("{change:?} after {done} steps: {error}"));
            host.change(&change).unwrap();
            let store = host.start().unwrap();
            let is_removed = matches!(change, RootKeyChange::Remove);
            assert_eq!((store.has_clear_secrets(), store.has_wrapped_secrets()), (is_removed, !is_removed));
            assert_eq!(show_root_key(&host.dir.config_file()).unwrap().notes, [""; 0]);
        }
    }
}

#[test]
fn a_missing_or_wrong_key_stops_the_start_and_changes_nothing() {
    let host = Host::new(Some("key"));
    let key = host.path("key");
    let before = host.files();
    let refused = |expected: &str| {
        let error = host.start().unwrap_err();
        assert!(error.is_permanent() && error.to_string().contains(expected), "{error}");
        assert!(host.change(&RootKeyChange::Rotate).is_err() && host.change(&RootKeyChange::Remove).is_err());
        assert!(host.change(&RootKeyChange::Set(RootKeySource::File(host.path("new")))).is_err());
        assert!(host.files() == before && !host.path("new").exists());
    };
    fs::set_permissions(&key, Permissions::from_mode(0o644)).unwrap();
    refused("chmod 600");
    fs::remove_file(&key).unwrap();
    refused("No such file");
    write_private(&key, b"a password\n").unwrap();
    refused("expected 32 random bytes");
    let other = RootKey::generate().unwrap();
    write_private(&key, other.to_text().as_bytes()).unwrap();
    refused(&format!("provides the key {}", other.fingerprint()));
    assert!(matches!(open_at_start(&host.dir, None), Err(RootKeyError::Unnamed { .. })));
    assert!(host.files() == before);
}

#[test]
fn a_running_node_survives_a_rotation_and_a_stopped_node_gets_a_new_local_key() {
    let host = Host::new(Some("key"));
    let running = host.start().unwrap();
    let lock = host.dir.lock().unwrap();
    let old_key = fs::read(host.path("key")).unwrap();
    host.change(&RootKeyChange::Rotate).unwrap();
    assert!(matches!(host.change(&RootKeyChange::Remove), Err(RootKeyError::DataDir(DataDirError::Locked { .. }))));
    running.save_secrets(&host.secret, None).unwrap();
    drop(lock);
    host.start().unwrap();
    let fingerprint = RootKey::parse(&old_key).unwrap().fingerprint();
    let retired = RootKeySource::File(host.path(&format!("key.retired-{fingerprint}")));
    assert!(matches!(open_at_start(&host.dir, Some(&retired)), Err(RootKeyError::Wrong { .. })));

    host.change(&RootKeyChange::Rotate).unwrap();
    assert!(running.load_secrets().is_err(), "the former local key opens nothing");
    host.start().unwrap();
}

#[test]
fn a_key_that_has_moved_to_a_command_needs_no_former_source() {
    let host = Host::new(Some("key"));
    fs::rename(host.path("key"), host.path("moved")).unwrap();
    let arguments = vec![host.path("moved").display().to_string()];
    let change = RootKeyChange::Set(RootKeySource::Command { program: "/bin/cat".into(), arguments });
    assert!(host.change(&change).unwrap().notes[0].contains("the same key"));
    host.start().unwrap();
    assert_eq!(open_folder(&host.dir).unwrap().load_secrets().unwrap().current(), &host.secret);
    assert!(matches!(host.change(&RootKeyChange::Rotate), Err(RootKeyError::NotRotatable { .. })));
}

#[test]
fn a_command_that_prints_a_new_key_each_time_wraps_nothing() {
    let arguments = ["-An", "-v", "-N32", "-tx1", "/dev/urandom"].map(str::to_owned).into();
    let source = RootKeySource::Command { program: "/usr/bin/od".into(), arguments };
    let host = Host::new(None);
    let before = host.files();
    for error in [
        host.change(&RootKeyChange::Set(source.clone())).err(),
        open_at_start(&host.dir, Some(&source)).err(),
        Protection::of_new_node(&host.dir, Some(&source)).err(),
    ] {
        assert!(error.unwrap().to_string().contains("the same key every time"));
    }
    assert_eq!(host.files(), before);
}

#[test]
fn a_key_in_the_data_folder_is_found_behind_a_link_or_a_command() {
    let host = Host::new(Some("node/key"));
    std::os::unix::fs::symlink(host.path("node/key"), host.path("link")).unwrap();
    fs::copy(host.path("node/key"), host.path("node.key")).unwrap();
    let cat = |name| {
        let arguments = vec![host.path(name).display().to_string()];
        RootKeySource::Command { program: "/bin/cat".into(), arguments }
    };
    let file = |name| RootKeySource::File(host.path(name));
    for (source, is_inside) in
        [(file("node/key"), true), (file("link"), true), (cat("link"), true), (file("node.key"), false)]
    {
        let facts = root_key_facts(Some(&source), host.dir.root());
        assert_eq!(matches!(facts, RootKeyFacts::InDataFolder { .. }), is_inside, "{source:?}");
    }
}

#[test]
fn root_reads_no_file_on_behalf_of_a_user_who_may_not_read_it() {
    let host = Host::new(Some("key"));
    let owner = fs::metadata(host.path("key")).map(|file| (file.uid(), file.gid())).unwrap();
    let read = |user| key_file::read_private(&host.path("key"), NodeUser(Some(user)));
    assert!(read(owner).is_ok());
    assert!(read((owner.0 + 1, owner.1)).unwrap_err().to_string().contains("the node's user may not read it"));
}

#[test]
fn only_the_first_root_key_warns_of_older_copies() {
    for key in [None, Some("old")] {
        let host = Host::new(key);
        let report = host.change(&RootKeyChange::Set(RootKeySource::File(host.path("new")))).unwrap();
        assert_eq!(report.notes.concat().contains("older copies"), key.is_none());
    }
}
