//! Bounds on memory and on sizes.

use flotilla_as2::*;

use crate::support::*;

const MIB: usize = 1024 * 1024;

/// Pipes a sealer into an opener, and returns the verdict with the largest batch of the file.
fn pipe(sealing: &Sealing<'_>, policy: Policy, piece: &[u8], count: usize) -> (Result<Verdict, Failure>, usize) {
    // The outermost layer is a container, whose headers are the same for all files.
    let mut opener = Opener::new(&seal(sealing, b"").0.headers, keys(), policy);
    let mut sealer = Sealer::new(sealing).unwrap();
    let mut body = Vec::new();
    let mut batch = Vec::new();
    let mut largest = 0;
    let mut drain = |body: &mut Vec<u8>| {
        let mut rest = body.as_slice();
        while !rest.is_empty() {
            rest = &rest[opener.push(rest, &mut batch)..];
            largest = largest.max(batch.len());
            batch.clear();
        }
        body.clear();
    };
    for _ in 0..count {
        sealer.push(piece, &mut body).unwrap();
        drain(&mut body);
    }
    let sealed = sealer.finish(&mut body).unwrap();
    drain(&mut body);
    let verdict = opener.finish(&mut batch);
    assert!(verdict.iter().all(|verdict| verdict.mic == sealed.mic));
    (verdict, largest.max(batch.len()))
}

fn peak_memory_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<usize>().unwrap() * 1024
}

/// `AS2_MEGABYTES=2048` gives the long form. The test repeats itself in a new process, so that other tests do not add to the peak.
#[test]
fn memory_does_not_grow_with_the_file() {
    if std::env::var_os("AS2_ALONE").is_none() {
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let output =
            alone.args(["--exact", "limits::memory_does_not_grow_with_the_file"]).env("AS2_ALONE", "1").output();
        let report = String::from_utf8(output.unwrap().stdout).unwrap();
        return assert!(report.contains("1 passed"), "{report}");
    }
    let megabytes = std::env::var("AS2_MEGABYTES").map_or(12, |text| text.parse().unwrap());
    let piece = noise(MIB / 16);
    let sealing = sealing(true, true, Some(Compression::BeforeSigning));
    pipe(&sealing, Policy::default(), &piece, 32).0.unwrap();
    let before = peak_memory_bytes();
    let verdict = pipe(&sealing, Policy::default(), &piece, megabytes * 16).0.unwrap();
    assert_eq!(verdict.payload_bytes, (megabytes * MIB) as u64);
    assert!(peak_memory_bytes() < before + 4 * MIB, "from {before} to {}", peak_memory_bytes());
}

#[test]
fn inflation_is_bounded_in_total_and_in_each_batch() {
    let zeros = vec![0; MIB];
    let sealing = sealing(false, false, Some(Compression::BeforeSigning));
    let (verdict, largest) = pipe(&sealing, lenient(), &zeros, 40);
    assert_eq!(verdict, Err(Failure { answer: Problem::DecompressionFailed, cause: Cause::Inflation(250) }));
    assert!(largest < MIB + MIB / 2, "{largest}");
    assert!(pipe(&sealing, lenient(), &zeros, 15).0.is_ok());
    assert!(pipe(&sealing, Policy { inflation_max: 1100, ..lenient() }, &zeros, 40).0.is_ok());
}

#[test]
fn the_size_limit_applies_to_the_file() {
    let (message, _) = seal(&sealing(true, false, Some(Compression::BeforeSigning)), &[0; 5000]);
    let open = |payload_max_bytes| open_with(&message, keys(), Policy { payload_max_bytes, ..lenient() }, 100);
    assert!(open(5000).is_ok());
    assert_eq!(open(4999).unwrap_err().cause, Cause::TooLarge(4999));
}

#[test]
fn headers_signatures_and_preambles_are_bounded() {
    let mut long_preamble = signed_by(&ALICE, &entity(FILE));
    long_preamble.body.splice(0..0, b"text\r\n".repeat(3000));
    let long_headers = signed_by(&ALICE, &[b"X: y\r\n".repeat(3000), entity(FILE)].concat());
    for message in [long_preamble, long_headers, multipart(&entity(FILE), &signature_part(&noise(200_000)))] {
        assert!(open(&message).unwrap_err().cause.to_string().contains("too long"));
    }
}
