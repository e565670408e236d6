//! Late downloads, times and properties.

use super::*;

fn download(state: &mut State, file: &str, blob: u128) {
    let now_ms = state.clock_ms();
    let row = Activity {
        account: name("b"),
        kind: ActivityKind::Download,
        protocol: Protocol::Sftp,
        remote: String::new(),
        path: file.to_owned(),
        target: None,
        bytes: 1,
        fetched: Some(BlobId(blob)),
        failure: None,
        at_ms: now_ms,
        login: None,
        client: None,
        file: None,
    };
    apply(state, [Command::Tracking(RecordActivity { rows: vec![row], now_ms })]);
}

fn describe(state: &mut State, entry: &str, client_modified_ms: Option<u64>, values: &[(&str, &str)]) {
    let properties = values.iter().map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned()))).collect();
    let now_ms = state.clock_ms();
    let command =
        ChangeProperties { account: name("b"), path: entry.to_owned(), client_modified_ms, properties, now_ms };
    apply(state, [Command::Files(ChangeProperties(command))]);
}

#[test]
fn downloads_times_and_properties_of_both_sites_are_merged() {
    for knows_base in [true, false] {
        let mut state = payments();
        for (blob, file) in (1..).zip(["in/kept", "moved-here", "moved-there"]) {
            upload(&mut state, "b", file, blob, blob);
        }
        let mut sites = Sites { knows_base, ..Sites::parting_at(state, &[]) };
        download(&mut sites.old, "in/kept", 1);
        download(&mut sites.old, "moved-here", 2);
        rename(&mut sites.old, "b", "moved-there", "there");
        describe(&mut sites.old, "in/kept", Some(7000), &[("both", "old"), ("one", "old")]);
        describe(&mut sites.old, "in", None, &[("one", "old")]);
        download(&mut sites.new, "moved-there", 3);
        rename(&mut sites.new, "b", "moved-here", "here");
        describe(&mut sites.new, "in/kept", None, &[("both", "new")]);

        assert_eq!(sites.restore(), Report::default());
        assert_eq!(sites.new.files.iter().filter(|(_, _, file)| file.fetched_ms.is_some()).count(), 3);
        let kept = sites.new.file(&name("b"), &path("in/kept")).unwrap();
        assert_eq!(kept.client_modified_ms, Some(7000));
        assert_eq!(kept.properties.as_ref().unwrap().values().collect::<Vec<_>>(), ["new", "old"]);
        assert!(sites.new.folder(&name("b"), "in").unwrap().record().properties.is_some());
    }
}
