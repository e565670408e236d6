//! The memory, open files and disk space that an upload holds while its client is slow.

use std::{io, os::unix::fs::MetadataExt, path::Path};

use crate::support::*;
use bytes::Bytes;
use flotilla_files::*;
use futures::{FutureExt, Stream, StreamExt, channel::oneshot, future::Shared, stream};
use tokio::runtime::Handle;

const SMALLEST_BUFFER: usize = 64 << 10;

/// Delivers `burst_bytes` immediately, and the rest when `resumed` ends.
fn pausing(
    bytes: &Bytes,
    burst_bytes: usize,
    resumed: Shared<oneshot::Receiver<()>>,
) -> impl Stream<Item = Result<Bytes, io::Error>> + Send + use<> {
    let rest = bytes.slice(burst_bytes..);
    body(&bytes.slice(..burst_bytes), 30_000).chain(stream::once(resumed).flat_map(move |_| body(&rest, 30_000)))
}

fn open_files_in(folder: &Path) -> usize {
    let descriptors = std::fs::read_dir("/proc/self/fd").unwrap();
    let targets = descriptors.filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok());
    targets.filter(|target| target.starts_with(folder)).count()
}

fn has_direct_io(folder: &Path) -> bool {
    let file = tempfile::tempfile_in(folder).unwrap();
    rustix::fs::fcntl_setfl(&file, rustix::fs::OFlags::DIRECT).is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_that_rests_after_a_burst_holds_one_buffer_and_no_file_on_each_node() {
    let fleet = fleet(2);
    let bytes = bytes_of(4 << 20, 1);
    let burst_bytes = 1_500_000;
    let count = 4;
    let (resume, resumed) = oneshot::channel::<()>();
    let resumed = resumed.shared();
    let begin = |blob: usize| {
        let files = fleet.files(1);
        let request = UploadRequest { length: Some(bytes.len() as u64), ..fleet.request(blob as u128, 2, &[2]) };
        let source = pausing(&bytes, burst_bytes, resumed.clone());
        tokio::spawn(async move { files.upload(request, source).await })
    };
    let uploads: Vec<_> = (0..count).map(begin).collect();
    for node in fleet.nodes.values() {
        let store = &node.store;
        let incoming = node.store.directory().join("incoming");
        let is_written = |file: &std::path::PathBuf| {
            let written = file.metadata().unwrap();
            written.len() as usize == burst_bytes / SMALLEST_BUFFER * SMALLEST_BUFFER
                && written.blocks() * 512 < 2 << 20
        };
        let written = || files_in(&incoming).into_iter().filter(is_written).count();
        wait_until("the burst is on the disk, and no more space is taken", || written() == count).await;
        wait_until("each upload has one buffer", || store.buffers().used_bytes() == count * SMALLEST_BUFFER).await;
        let open_files = if has_direct_io(store.directory()) { 0 } else { count };
        wait_until("the files are closed", || open_files_in(&incoming) == open_files).await;
    }
    drop(resume);
    for (blob, upload) in (0..).zip(uploads) {
        assert_eq!(upload.await.unwrap().unwrap().sha256, sha256_of(&bytes));
        for node in fleet.nodes.values() {
            assert!(get(&node.store, BlobId(blob), ByteRange::ALL).await.unwrap() == bytes);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_slow_blob_leaves_the_memory_when_there_is_no_room_for_it() {
    let directory = tempfile::tempdir().unwrap();
    let config = BlobStoreConfig { upload_buffer_bytes: 512 << 10, ..config(directory.path()) };
    let store = BlobStore::open(config, Handle::current()).unwrap();
    let bytes = bytes_of(250_000, 2);
    let (resume, resumed) = oneshot::channel::<()>();
    let source = pausing(&bytes, 200_000, resumed.shared()).map(|piece| Ok::<_, StreamError>(piece.unwrap()));
    let service = FileService::new(store.clone());
    let storing = tokio::spawn(async move { service.handle_put(BlobId(1), None, source.boxed(), None).await });
    wait_until("the blob has a file", || files_in(&directory.path().join("incoming")).len() == 1).await;
    wait_until("one buffer is left", || store.buffers().used_bytes() == SMALLEST_BUFFER).await;
    drop(resume);
    assert_eq!(storing.await.unwrap().unwrap(), digest_of(&bytes));
    assert!(get(&store, BlobId(1), ByteRange::ALL).await.unwrap() == bytes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fast_blob_and_a_draft_get_by_with_small_buffers_when_the_memory_is_exhausted() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let bytes = bytes_of(3 << 20, 3);
    let _others = store.buffers().uploads().charge(usize::MAX / 2);
    let source = body(&bytes, 100_000).map(|piece| Ok::<_, StreamError>(piece.unwrap()));
    let stored = FileService::new(store.clone()).handle_put(BlobId(1), None, source.boxed(), None).await;
    assert_eq!(stored.unwrap(), digest_of(&bytes));
    assert!(store.buffers().used_peak_bytes() <= 512 << 10, "{} bytes", store.buffers().used_peak_bytes());
    assert!(get(&store, BlobId(1), ByteRange::ALL).await.unwrap() == bytes);

    let mut draft = store.draft();
    draft.write(0, &bytes[..300_000]).await.unwrap();
    assert!(draft.read(5, 299_000).await.unwrap() == bytes[5..299_005]);
}
