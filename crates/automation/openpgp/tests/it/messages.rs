//! Messages: exchange with GnuPG, damage, bombs and memory.

use std::{
    fs,
    io::{self, Read},
    process::Command,
};

use flotilla_openpgp::{PgpError::*, verify_detached};

use crate::{gnupg::Gnupg, *};

/// A GnuPG instance that has the generated key "partner".
pub(crate) fn with_generated_key() -> (Gnupg, PrivateKey) {
    let gpg = Gnupg::new();
    let key = PrivateKey::generate("partner", NOW_MS).unwrap();
    gpg.run("--import", key.armored().unwrap().as_bytes());
    (gpg, key)
}

fn exchange(gpg: &Gnupg, key: &PrivateKey) {
    let public = [key.public()];
    for (armor, flag) in [(false, ""), (true, "-a")] {
        let mut message = Vec::new();
        encrypt(&mut &*TEXT, &mut message, "a.txt", &public, Some(key), armor, NOW_MS).unwrap();
        for message in [message, signed(key, false, armor, NOW_MS).unwrap()] {
            assert_eq!(message.starts_with(b"-----"), armor);
            assert_eq!(gpg.run("--status-file status -d", &message), TEXT);
            let status = fs::read_to_string(gpg.home.path().join("status")).unwrap();
            assert!(status.contains("GOODSIG") && status.contains(" a.txt\n"), "{status}");
        }
        gpg.write("signature", &signed(key, true, armor, NOW_MS).unwrap());
        gpg.run("--verify signature -", TEXT);
        assert_eq!(decrypted(&gpg.run(&format!("{flag} -se -r partner"), TEXT), key, &public).unwrap(), TEXT);
        assert_eq!(verified(&gpg.run(&format!("{flag} -s"), TEXT), &public[0]).unwrap(), TEXT);
        let signature = gpg.run(&format!("{flag} -b"), TEXT);
        assert_eq!(verify_detached(&mut &*TEXT, &signature, &public).unwrap(), public[0].fingerprint());
        assert_error!(verify_detached(&mut &TEXT[1..], &signature, &public), BadSignature);
    }
}

#[test]
fn generated_keys_work_with_gnupg() {
    let (gpg, key) = with_generated_key();
    exchange(&gpg, &key);
}

#[test]
fn compressed_files_are_not_compressed_again() {
    let (gpg, key) = with_generated_key();
    for (program, is_compressed) in
        [("cat", false), ("gzip", true), ("zip -q", true), ("head -c 2", false), ("true", false)]
    {
        let file = Command::new("sh").args(["-c", &format!("seq 100 | {program}")]).output().unwrap().stdout;
        let mut message = Vec::new();
        encrypt(&mut file.as_slice(), &mut message, "f", &[key.public()], None, false, NOW_MS).unwrap();
        assert_eq!(gpg.run("-d", &message), file, "{program}");
        assert_eq!(gpg.text("--list-packets", &message).contains(":compressed packet"), !is_compressed, "{program}");
    }
}

#[test]
fn all_supported_gnupg_key_types_work_in_both_directions() {
    for (primary, subkeys) in [
        ("rsa2048 sign,encr never", &[][..]),
        ("ed25519 cert never", &["cv25519 encr never", "ed25519 sign never"]),
        ("nistp256 sign never", &["nistp384 encr never"]),
        ("nistp521 sign never", &["nistp256 encr never"]),
        ("brainpoolP256r1 sign never", &["brainpoolP384r1 encr never"]),
    ] {
        let gpg = Gnupg::new();
        gpg.generate(primary, subkeys);
        exchange(&gpg, &gpg.private());
    }
}

#[test]
fn messages_made_with_various_sender_options_are_read() {
    let (gpg, key) = with_generated_key();
    let other = PrivateKey::generate("other", NOW_MS).unwrap();
    gpg.run("--import", other.armored().unwrap().as_bytes());
    let long: String = (0..3000_u64).map(|number| number.pow(5).to_string()).collect();
    for options in [
        "-z0",
        "--compress-algo bzip2",
        "--compress-algo zip",
        "--cipher-algo AES128",
        "--throw-keyids -r other",
        "-u other",
    ] {
        for contents in [b"", long.as_bytes()] {
            let message = gpg.run(&format!("{options} -se -u partner -r partner"), contents);
            assert!(decrypted(&message, &key, &[key.public()]).expect(options) == contents);
        }
    }
    let windows = format!("\u{feff}{}", gpg.text("-ae -r partner", TEXT).replace('\n', "\r\n"));
    assert_eq!(decrypted(windows.as_bytes(), &key, &[]).unwrap(), TEXT);
    for text in [TEXT, b"one\r\ntwo\r\n"] {
        assert_eq!(verified(&gpg.run("--clearsign", text), &key.public()).unwrap(), text);
    }
}

#[test]
fn errors_name_their_cause() {
    let (gpg, key) = with_generated_key();
    let other = PrivateKey::generate("other", NOW_MS).unwrap();
    let unsigned = gpg.run("-e -r partner", TEXT);
    assert_error!(decrypted(&unsigned, &other, &[]), OtherRecipient(_));
    assert_error!(decrypted(&unsigned, &key, &[key.public()]), NotSigned);
    assert_error!(decrypted(&gpg.run("-se -r partner", TEXT), &key, &[other.public()]), UnknownSigner(_));
    assert_error!(decrypted(&gpg.run("-s", TEXT), &key, &[]), NotEncrypted);
    assert_error!(decrypted(&gpg.run("--rfc2440 --cipher-algo CAST5 -e -r partner", TEXT), &key, &[]), Unprotected);
    assert_error!(decrypted(TEXT, &key, &[]), NotAMessage);
    assert_error!(verified(&unsigned, &key.public()), Encrypted);
    assert_error!(verified(&gpg.run("--store", TEXT), &key.public()), NotSigned);
    let altered = gpg.text("--clearsign", TEXT).replace("total: 12", "total: 99");
    assert_error!(verified(altered.as_bytes(), &key.public()), BadSignature);
    let mut altered = gpg.run("-z0 -s", &[0; 400]);
    altered[200] = 1;
    assert_error!(verified(&altered, &key.public()), BadSignature);
}

#[test]
fn tampered_or_truncated_messages_are_refused() {
    let (gpg, key) = with_generated_key();
    // Lengths near 8 KiB put the integrity check just past the end of the library's buffer.
    for (options, length) in
        [("-z0", 8160), ("-z0", 8184), ("-z0", 20_000), ("-z0 -s", 20_000), ("", 20_000), ("-s", 9)]
    {
        let message = gpg.run(&format!("{options} -e -r partner"), &vec![7; length]);
        decrypted(&message, &key, &[]).unwrap();
        for position in [1, 20, 22, 23, message.len() / 3].map(|back| message.len() - back) {
            assert!(decrypted(&message[..position], &key, &[]).is_err());
            let mut altered = message.clone();
            altered[position] ^= 1;
            assert!(decrypted(&altered, &key, &[]).is_err());
        }
        assert_error!(decrypted(&message.repeat(2), &key, &[]), Damaged);
    }
}

#[test]
fn a_compressed_message_of_several_blocks_is_checked_to_its_end() {
    let (gpg, key) = with_generated_key();
    let scrambled = |number: u64| number.wrapping_pow(7).to_string();
    let contents = (1000..41_000).map(scrambled).collect::<String>().into_bytes();
    for algorithm in ["zlib", "zip", "bzip2"] {
        let message = gpg.run(&format!("--compress-algo {algorithm} -se -r partner"), &contents);
        assert!(message.len() > 256 << 10, "{algorithm}: the message fits in two blocks");
        assert!(decrypted(&message, &key, &[key.public()]).expect(algorithm) == contents);
        for position in [message.len() / 2, message.len() - 1] {
            assert!(decrypted(&message[..position], &key, &[]).is_err(), "{algorithm}");
            let mut altered = message.clone();
            altered[position] ^= 1;
            assert!(decrypted(&altered, &key, &[]).is_err(), "{algorithm}");
        }
    }
}

#[test]
fn decompression_bombs_of_every_kind_are_refused() {
    let (gpg, key) = with_generated_key();
    assert_error!(decrypted(&gpg.run("-e -r partner", &vec![0; 2 << 20]), &key, &[]), TooLarge(_));
    let wrapped = |packets: &[u8]| decrypted(&gpg.run("--no-literal -e -r partner", packets), &key, &[]);
    let literal = gpg.run("-z0 --store", TEXT);
    let padding = |length: u32| [&[0xd5, 0xff][..], &length.to_be_bytes(), &vec![0; length as usize]].concat();
    assert_eq!(wrapped(&[literal.clone(), padding(1000)].concat()).unwrap(), TEXT);
    assert_error!(wrapped(&[literal.clone(), padding(1 << 20)].concat()), Damaged);
    assert_error!(wrapped(&[gpg.run("-b", TEXT).repeat(10_000), literal.clone()].concat()), Damaged);
    assert_error!(wrapped(&[[0xa3, 0].repeat(9), literal].concat()), Unsupported(_));
}

fn peak_memory_kib() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).unwrap().parse().unwrap()
}

#[test]
fn memory_does_not_grow_with_the_message() {
    // The measurement needs a process in which no other tests run.
    if !std::env::args().any(|argument| argument == "--exact") {
        let alone = ["--exact", "messages::memory_does_not_grow_with_the_message"];
        return assert!(Command::new(std::env::current_exe().unwrap()).args(alone).status().unwrap().success());
    }
    let gpg = Gnupg::new();
    gpg.write("gpg.conf", b"default-preference-list AES256 SHA256 Uncompressed\n");
    let public = [gpg.generate("ed25519 sign never", &["cv25519 encr never"])];
    let private = [gpg.private()];
    let path = gpg.home.path().join("message");
    let [small, large] = [1 << 20, 6 << 20].map(|length| {
        let mut file = fs::File::create(&path).unwrap();
        encrypt(&mut io::repeat(0).take(length), &mut file, "a", &public, private.first(), false, NOW_MS).unwrap();
        assert!(file.metadata().unwrap().len() > length);
        decrypt(
            &mut fs::File::open(&path).unwrap(),
            &mut io::sink(),
            &private,
            &public,
            ReadOptions { bytes_max: length, ..OPTIONS },
        )
        .unwrap();
        peak_memory_kib()
    });
    assert!(large < small + 3000, "from {small} to {large} KiB");
    gpg.run("-o contents -d message", b"");
}

/// From version 2.3 on, GnuPG encrypts for its own keys in AEAD chunks of 4 MiB, which the limits must permit.
#[test]
fn a_large_armored_message_for_a_gnupg_key_is_read() {
    let gpg = Gnupg::new();
    gpg.generate("ed25519 sign never", &["cv25519 encr never"]);
    let contents = vec![7; 9 << 20];
    let mut output = Vec::new();
    let message = gpg.run("-z0 -ae -r partner", &contents);
    decrypt(&mut &message[..], &mut output, &[gpg.private()], &[], ReadOptions { bytes_max: u64::MAX, ..OPTIONS })
        .unwrap();
    assert!(output == contents);
}

/// A packet is written in parts of 64 KiB, which also hold its header and the integrity check.
#[test]
fn messages_that_end_near_a_part_boundary_are_written_correctly() {
    let (gpg, key) = with_generated_key();
    for length in [65_476, 65_477, 65_524, 65_525, 65_526, 131_061] {
        let contents = [b"PK\x03\x04", &vec![7; length - 4][..]].concat();
        let mut message = Vec::new();
        encrypt(&mut &contents[..], &mut message, "a.zip", &[key.public()], None, false, NOW_MS).unwrap();
        assert!(gpg.run("-d", &message) == contents, "{length}");
    }
    let mut message = Vec::new();
    sign(&mut &*TEXT, &mut message, &"ä".repeat(200), &key, false, false, NOW_MS).unwrap();
    gpg.run("--use-embedded-filename", &message);
    assert_eq!(fs::read(gpg.home.path().join("ä".repeat(127))).unwrap(), TEXT);
}
