//! An acknowledgement stands for `Files.replicas` synced copies, or the cluster says that it does not.

use std::io;

use flotilla_files::*;
use flotilla_model::parameter_names::REPLICAS;
use futures::{StreamExt, stream};

use crate::support::*;
use crate::zones::Scene;

const CARRIED_MAX: usize = 16 << 10;
/// Empty, small enough for the log, in a segment, and in a file of its own.
const LENGTHS: [usize; 4] = [0, CARRIED_MAX, CARRIED_MAX + 1, 270_000];

/// The members (see [`Scene::of`]), their voters, the fewest and the most copies that a file may need, and the nodes that can store one.
const LAYOUTS: [(&str, usize, (usize, usize), usize); 23] = [
    ("-", 1, (1, 1), 1),
    ("- -", 1, (1, 2), 2),
    ("- -", 2, (1, 2), 2),
    ("- - -", 1, (1, 3), 3),
    ("- - -", 3, (1, 3), 3),
    ("- - - -", 3, (1, 4), 4),
    ("- - - - -", 5, (1, 5), 5),
    ("- - - - - -", 5, (1, 6), 6),
    ("- - - - - - -", 5, (1, 7), 7),
    ("- - -d", 3, (1, 3), 2),
    ("-x - -", 2, (1, 2), 2),
    ("- - -x", 2, (1, 2), 2),
    ("- -r", 1, (1, 1), 1),
    ("- - -w", 3, (1, 2), 2),
    ("- -d -w", 3, (1, 1), 1),
    ("a b c", 3, (2, 3), 3),
    ("a a b", 3, (2, 3), 3),
    ("a a b b -w", 5, (2, 4), 4),
    ("a a bd bd -w", 5, (1, 2), 2),
    ("-f - - -", 3, (1, 4), 3),
    ("-fx - -", 2, (1, 2), 2),
    ("af a b b -w", 5, (2, 3), 3),
    ("af af b b -w", 5, (1, 2), 2),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_has_its_copies_for_every_value_size_and_layout() {
    for (members, voters, (least, most), able) in LAYOUTS {
        let mut scene = Scene::of(members);
        scene.voters = voters;
        let cases = (1..=7_usize).flat_map(|value| LENGTHS.map(|length| (value, length)));
        for ((value, length), blob) in cases.zip((1..).map(BlobId)) {
            let case = format!("Files.replicas={value}, {length} bytes, {members} with {voters} voters");
            scene.set(REPLICAS, &value.to_string());
            let needed = value.clamp(least, most);
            let state = scene.state.lock().clone();
            assert_eq!(state.replica_shortfall().is_some(), needed < value, "{case}");
            let request = UploadRequest { gathered_max: CARRIED_MAX, ..scene.plan(blob) };
            let stored = scene.files(1).upload(request, body(&bytes_of(length, 1), 60_000)).await;
            assert_eq!(stored.is_ok(), needed <= able, "{case}: {stored:?}");
            let Ok(stored) = stored else { continue };
            assert_eq!(state.check_copies(&stored.nodes), Ok(()), "{case}");
            if stored.gathered.is_some() {
                let is_fit = members == "a b c" || !members.contains(['w', 'a', 'f']);
                assert!(voters / 2 + 1 >= needed && is_fit, "{case}: only in the log");
            } else {
                let on_disk = scene.stores_with(blob);
                assert!(stored.nodes.iter().all(|node| on_disk.contains(node)), "{case}: {stored:?}");
                assert!(on_disk.iter().filter(|node| state.members.keeps_contents(**node)).count() >= needed, "{case}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_value_that_is_raised_during_an_upload_gets_real_copies() {
    for (members, is_raised_before_end) in [("- - -", true), ("- - -", false), ("-f - - -", false)] {
        let scene = Scene::of(members);
        for (length, blob) in LENGTHS.into_iter().zip((1..).map(BlobId)) {
            let files = scene.files(1);
            let bytes = bytes_of(length, 1);
            scene.set(REPLICAS, "2");
            let request = UploadRequest { gathered_max: CARRIED_MAX, ..scene.plan(blob) };
            let raise = stream::once(async {
                scene.set(REPLICAS, if is_raised_before_end { "3" } else { "2" });
                Ok::<_, io::Error>(bytes::Bytes::new())
            });
            let mut stored = files.upload(request, body(&bytes, 60_000).chain(raise)).await.unwrap();
            let is_carried = length <= CARRIED_MAX && !is_raised_before_end && !members.contains('f');
            assert_eq!(stored.gathered.is_some(), is_carried, "{length}");
            scene.set(REPLICAS, "3");
            let state = scene.state.lock().clone();
            assert!(state.check_copies(&stored.nodes).is_err(), "the log refuses the planned holders");

            files.add_copies(&state, blob, &mut stored).await;
            stored.nodes.sort();
            assert_eq!((stored.nodes.len(), &stored.gathered), (3, &None), "{members}, {length}");
            assert_eq!(stored.nodes, scene.stores_with(blob));
            for node in stored.nodes {
                assert_eq!(get(&scene.fleet.node(node.0).store, blob, ByteRange::ALL).await.unwrap(), bytes);
            }
        }
    }
}
