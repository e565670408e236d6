//! The retention of a folder, as used by a browser without scripts.

use flotilla_model::{Command, FilePath, FileStored, StoreFile};

use crate::forms::{Console, quoted, value};
use crate::queue::add_account;
use crate::scenes::{stored, upgraded};

const PAGE: &str = "/console/accounts/ann/retention";

#[actix_web::test]
async fn a_rule_is_saved_only_after_its_deletions_are_confirmed() {
    let harness = upgraded().await;
    add_account(&harness.log, "ann");
    let store = |blob: u128, path: &str| {
        let Command::Files(StoreFile(StoreFile { file, .. })) = stored("ann", blob) else { unreachable!() };
        harness.log.apply(Command::from(FileStored { path: FilePath::parse(path).unwrap(), now_ms: 1000, ..file }));
    };
    store(1, "in/old/a");
    store(2, "out/b");
    let root = Console::of(&harness, "root").await;
    assert_eq!(quoted(&root.read(PAGE).await, "<option value=\"")[..4], ["/", "/in", "/in/old", "/out"]);
    let send = async |[folder, count, unit]: [&str; 3], more: &[(&str, &str)]| {
        let fields = [("folder", folder), ("count", count), ("unit", unit), ("has_subfolders", "true")];
        root.send(PAGE, &[&fields[..], more].concat()).await.text().await.unwrap()
    };
    let schedules = || harness.log.state().routes.schedules().values().count();
    assert_eq!(quoted(&send(["", "", "days"], &[]).await, "data-field=\""), ["folder", "count"]);
    assert_eq!(quoted(&send(["in", "3", "m"], &[]).await, "data-field=\""), ["unit"]);
    assert_eq!(quoted(&send(["in/{date}", "3", "days"], &[]).await, "data-field=\""), ["folder"]);
    for (folder, is_absent) in [("nope", true), ("In", true), ("out/b", true), ("in/old/", false), ("/", false)] {
        let review = send([folder, "3", "days"], &[]).await;
        assert_eq!(review.contains("ann has no folder"), is_absent, "{folder}: {review}");
    }
    let rule = ["/in", "3", "months"];
    let review = send(rule, &[]).await;
    assert!(review.contains("This deletes 1 of 2 files now."), "{review}");
    store(3, "in/c");
    assert!(send(rule, &[("deletes", "1")]).await.contains("This deletes 2 of 3 files now."));
    assert_eq!(schedules(), 0);
    send(rule, &[("deletes", "2")]).await;
    let account = root.read("/console/accounts/ann/files").await;
    assert!(account.contains("Files in /in and its subfolders are deleted 3 months after"), "{account}");

    // A second rule for the folder replaces the first, and a rule for the top folder overlaps with it.
    let review = send(["in/", "1", "years"], &[("deletes", "2")]).await;
    assert!(review.contains("This replaces the rule"), "{review}");
    let list = send(["in/", "1", "years"], &[("deletes", "2"), ("version", &value(&review, "version"))]).await;
    assert!(list.contains("deleted 1 year after") && schedules() == 1, "{list}");
    assert!(send(["/", "2", "weeks"], &[]).await.contains("the shortest time wins"));
    root.send(&format!("{PAGE}/remove"), &[("name", "retention"), ("version", &value(&list, "version"))]).await;
    assert_eq!(schedules(), 0);
    harness.stop().await;
}
