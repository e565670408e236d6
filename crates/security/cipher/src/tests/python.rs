//! Exchanges messages with the Cobblestone of Python's `cryptography`, which `cargo xtask test` installs.

use std::io::Write;
use std::process::{Command, Stdio};

use super::{CONTEXT, LENGTHS, message};
use crate::layout::{PREFIX_BYTES, prefix};
use crate::{DataKey, decrypt, encrypt};

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../target/tools/cryptography/bin/python");
/// Reads all input before it writes, so that neither side blocks on a full pipe.
const PROGRAM: &str = "
import sys
from cryptography import cobblestone
cipher = getattr(cobblestone, sys.argv[1])(bytes.fromhex(sys.argv[2]), bytes.fromhex(sys.argv[3]))
sys.stdout.buffer.write(cipher.update(sys.stdin.buffer.read()) + cipher.finalize())
";

fn python(class: &str, key: &DataKey, input: &[u8]) -> Vec<u8> {
    let mut command = Command::new(PYTHON);
    command.args(["-c", PROGRAM, class]).args([hex::encode(key.bytes()), hex::encode(CONTEXT)]);
    let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut child = started.expect("`cargo xtask test` installs Python's cryptography");
    child.stdin.take().unwrap().write_all(input).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{class} failed for {} bytes", input.len());
    output.stdout
}

#[test]
fn each_implementation_reads_what_the_other_wrote() {
    let key = DataKey::generate(1).unwrap();
    for clear in LENGTHS.map(message) {
        let ours = encrypt(&key, CONTEXT, &clear).unwrap();
        assert!(python("Cobblestone256Decryptor", &key, &ours[PREFIX_BYTES..]) == clear, "{} bytes", clear.len());
        let theirs = [prefix(1).to_vec(), python("Cobblestone256Encryptor", &key, &clear)].concat();
        assert!(decrypt(&key, CONTEXT, &theirs).unwrap() == clear, "{} bytes", clear.len());
    }
}
