//! Messages that mail programs, editors or scripts have altered. Each case also states whether GnuPG can read it.

use flotilla_openpgp::{PgpError::*, verify_detached};

use crate::{gnupg::Gnupg, messages::with_generated_key, *};

/// Returns the contents, and a description of what was left out.
fn opened(mut message: &[u8], key: &PrivateKey, options: ReadOptions) -> Result<(Vec<u8>, String), PgpError> {
    let mut output = Vec::new();
    let signers = [key.public()];
    let result = match decrypt(&mut &*message, &mut output, from_ref(key), &[], options) {
        Err(NotEncrypted) => verify(&mut message, &mut output, &signers, options),
        result => result,
    };
    result.map(|opened| (output, opened.left_out.join(", ")))
}

fn by_gnupg(gpg: &Gnupg, message: &[u8]) -> Option<Vec<u8>> {
    let output = gpg.attempt("-d", message);
    output.status.success().then_some(output.stdout)
}

fn each_line(text: &str, before: &str, behind: &str) -> String {
    text.lines().map(|line| format!("{before}{line}{behind}\n")).collect()
}

fn rewrapped(armored: &str, width: usize) -> String {
    let lines: Vec<_> = armored.lines().collect();
    let [first, "", data @ .., checksum, last] = &lines[..] else { panic!("{armored}") };
    let data = data.concat();
    let data: Vec<_> = data.as_bytes().chunks(width).map(|line| str::from_utf8(line).unwrap()).collect();
    format!("{first}\n\n{}\n{checksum}\n{last}\n", data.join("\n"))
}

#[test]
fn reformatted_armour_is_read() {
    let (gpg, key) = with_generated_key();
    let contents = (0..6000).map(|number| format!("{number};ä\n")).collect::<String>().into_bytes();
    for command in ["-z0 -ae -r partner", "-z0 -as"] {
        let text = gpg.text(command, &contents);
        for (case, message, gnupg_reads, left_out) in [
            ("CRLF", each_line(&text, "", "\r"), true, ""),
            ("trailing blanks", each_line(&text, "", " \t"), true, ""),
            ("short lines", rewrapped(&text, 37), true, ""),
            ("no last line end", text.trim_end().to_owned(), true, ""),
            ("no last line", text.replace("-----END PGP MESSAGE-----\n", ""), true, ""),
            ("headers", text.replacen("\n", "\nVersion: PGP 8.1\nComment: - für Sie -\n", 1), true, ""),
            ("quoted-printable checksum", text.replace("\n=", "\n=3D"), false, ""),
            ("padding", format!("{text}\0\0\0\x1a"), true, ""),
            ("a mail", format!("Hello,\n-----\n\n{text}\n-- \nRegards"), true, "4 lines of text outside the message"),
            ("a key", format!("{text}{}", key.public().armored().unwrap()), false, "an attached key"),
            ("an umlaut first", format!("Überweisung\n{text}"), false, "1 line of text outside the message"),
            ("byte order mark", format!("\u{feff}{text}"), false, ""),
            ("one long line", rewrapped(&text, usize::MAX), false, ""),
            ("blanks for line ends", text.replace('\n', " "), false, ""),
            ("CR", text.replace('\n', "\r"), false, ""),
            ("doubled line ends", each_line(&text, "", "\r\r\n"), false, ""),
            ("no blank line", text.replace("\n\n", "\n"), false, ""),
            ("quoted", each_line(&text, "> > ", ""), false, ""),
            ("indented", each_line(&text, "\u{a0} ", ""), false, ""),
        ] {
            let (read, named) = opened(message.as_bytes(), &key, OPTIONS).expect(case);
            assert_eq!((read == contents, named.as_str()), (true, left_out), "{case}");
            assert!(!gnupg_reads || by_gnupg(&gpg, message.as_bytes()) == Some(read), "{case}");
        }
        for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let message: Vec<_> =
                format!("\u{feff}{}\n{text}", "🙂".repeat(3000)).encode_utf16().flat_map(bytes).collect();
            assert!(opened(&message, &key, OPTIONS).unwrap().0 == contents);
        }
    }
}

#[test]
fn a_possible_second_message_is_never_skipped() {
    let (gpg, key) = with_generated_key();
    let binary = gpg.run("-e -r partner", TEXT);
    for command in ["-ae -r partner", "-as", "--clearsign"] {
        let text = gpg.text(command, TEXT);
        let read = |message: String| opened(message.as_bytes(), &key, OPTIONS);
        assert_ne!(by_gnupg(&gpg, text.repeat(2).as_bytes()), Some(TEXT.repeat(2)), "GnuPG does not read both either");
        for second in [text.clone(), format!("\u{feff}{text}"), each_line(&text, "> ", ""), format!("Regards\n{text}")]
        {
            assert_error!(read(format!("{text}{second}")), SeveralMessages);
        }
        assert_error!(read(text.trim_end().repeat(2)), SeveralMessages);
        assert_error!(read(format!("{text}{}", text.replace("-----", "–"))), Damaged);
        // The rest of a cleartext message has a first line of its own, so the error depends on the command.
        assert!(read(format!("{text}{}", &text[40..])).is_err(), "{command}");
        assert!(read(format!("{}{text}", &text[40..])).is_err(), "{command}");
        assert!(read(format!("{}{text}", &text[..text.rfind("-----END").unwrap()])).is_err());
        assert_error!(opened(&[text.as_bytes(), &binary].concat(), &key, OPTIONS), DataOutsideArmor);
        assert_error!(opened(&[&binary, text.as_bytes()].concat(), &key, OPTIONS), Damaged);
        for length in (0..text.rfind("\n=").unwrap() - 2).step_by(11) {
            assert!(read(text[..length].to_owned()).is_err(), "{length}");
        }
    }
    for tail in [&b"\n"[..], b"\0\0\0\0", b"order;2"] {
        let message = [&binary, tail].concat();
        assert_eq!(by_gnupg(&gpg, &message), None);
        assert_error!(opened(&message, &key, OPTIONS), Damaged);
    }
}

#[test]
fn cleartext_output_matches_gnupg_and_never_includes_unsigned_text() {
    let (gpg, key) = with_generated_key();
    for (text, left_out) in [
        (&b""[..], ""),
        (b"\n\nblank lines\n\n", ""),
        (b"no line end", ""),
        (b"mixed\r\nends\n", ""),
        (b"Latin-1: \xe4\xf6\r\n", ""),
        (b"\xef\xbb\xbfbyte order mark\n", ""),
        (b"- a\nFrom b\n-----BEGIN PGP SIGNATURE-----\n> c\n", ""),
        (b"fixed   \nwidth\t\r\n", "unsigned whitespace at the end of 2 lines"),
    ] {
        let message = gpg.run("--clearsign", text);
        assert_eq!(opened(&message, &key, OPTIONS).unwrap(), (gpg.run("-d", &message), left_out.to_owned()));
    }
    let text = gpg.text("--clearsign", TEXT);
    let mail = format!("pay 99\n{text}pay 98\n");
    assert_eq!(gpg.run("-d", mail.as_bytes()), TEXT);
    for (message, left_out) in [
        (mail, "2 lines of text outside the message"),
        (text.replacen("\n", "\nComment: pay 99\n", 1), "1 line of text outside the message"),
        (each_line(&text, "> ", "").replace("> \n", ">\n"), ""),
    ] {
        assert_eq!(opened(message.as_bytes(), &key, OPTIONS).unwrap(), (TEXT.to_vec(), left_out.to_owned()));
    }
    let longer = text.replace("-----BEGIN PGP SIGNATURE", "pay 99\n-----BEGIN PGP SIGNATURE");
    assert_error!(opened(longer.as_bytes(), &key, OPTIONS), BadSignature);
    assert_error!(opened(text.replacen("\n", "\npay 99\n", 1).as_bytes(), &key, OPTIONS), Damaged);
}

#[test]
fn every_block_of_a_signature_file_is_checked() {
    let (gpg, key) = with_generated_key();
    let other = PrivateKey::generate("other", NOW_MS).unwrap();
    let ours = each_line(&gpg.text("-ab", TEXT), "", " \r");
    let both = [signed(&other, true, true, NOW_MS).unwrap(), ours.into_bytes()].concat();
    assert_eq!(verify_detached(&mut &*TEXT, &both, &[key.public()]).unwrap(), key.public().fingerprint());
    assert_error!(verify_detached(&mut &*TEXT, &gpg.run("--clearsign", TEXT), &[key.public()]), NotASignature);
}

#[test]
fn text_conversion_and_unprotected_messages_are_opt_in() {
    let (gpg, key) = with_generated_key();
    let unix = ReadOptions { unix_line_ends: true, ..OPTIONS };
    let contents = "ab\n".repeat(20_000);
    for command in ["-te -r partner", "-ts"] {
        let message = gpg.run(command, contents.as_bytes());
        assert!(opened(&message, &key, unix).unwrap().0 == gpg.run("-d", &message));
        assert!(opened(&message, &key, OPTIONS).unwrap().0 == contents.replace('\n', "\r\n").as_bytes());
    }
    assert_eq!(opened(&gpg.run("-e -r partner", b"a\r\n"), &key, unix).unwrap().0, b"a\r\n");
    assert_eq!(opened(&gpg.run("--clearsign", b"a\r\n"), &key, unix).unwrap().0, b"a\n");

    let message = gpg.run("--rfc2440 --cipher-algo CAST5 -z0 -e -r partner", contents.as_bytes());
    assert_eq!(by_gnupg(&gpg, &message), None);
    let lenient = ReadOptions { accepts_unprotected: true, ..OPTIONS };
    assert!(opened(&message, &key, lenient).unwrap().0 == gpg.run("--ignore-mdc-error -d", &message));
    assert_error!(opened(&message[..message.len() - 9], &key, lenient), Damaged);
}
