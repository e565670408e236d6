//! Commands on an FTP control connection.

use std::io::Cursor;

use flotilla_file_space::partner::Home;
use flotilla_ftp::fuzzing::{FuzzedCommand, read_commands};
use tokio::io::{AsyncRead, AsyncReadExt};

use super::assert_storable;
use crate::stream::{Trickle, block_on};

/// The server accepts every line up to this length. A longer one closes the connection, unless it arrives together with its line ending.
const LINE_BYTES_MAX: usize = 8 << 10;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    vec![
        b"USER alice\r\npass  secret \nPWD\r\n\xff\xf4\xf2ABOR\r\n".to_vec(),
        "LIST -a -l ~/in/../ä\r\nSTOR /in/./a b.csv\r\n".into(),
        b"MFMT 20260131080000.123 a.csv\r\nMFMT 99991230000000 b\r\nMDTM 19700101000000 c\r\n".to_vec(),
        format!("RETR {}\r\nNOOP {}\r\n", "long/".repeat(1637), "x".repeat(1000)).into(),
    ]
}

/// Checks that each line is one command and gets a one-line reply, however the network splits it. Accepted paths must be storable.
pub(super) fn check(input: &[u8]) -> bool {
    let (commands, replies) = converse(Trickle::new(input));
    assert_eq!(replies.matches('\n').count(), commands.len());
    assert_eq!(replies.matches('\r').count(), commands.len());
    if input.split(|byte| *byte == b'\n').all(|line| line.len() <= LINE_BYTES_MAX) {
        assert_eq!(commands.len(), input.iter().filter(|byte| **byte == b'\n').count());
        assert_eq!(converse(Cursor::new(input.to_vec())).0, commands);
    }
    for command in &commands {
        assert!(command.argument.ends_with(&command.listed) && !command.listed.starts_with(b"-"));
        if let Ok(path) = Home::default().resolve(&command.listed) {
            assert_storable(&path);
        }
        if let Some(time) = &command.time {
            let (again, _) = converse(Cursor::new(format!("MFMT {time}\n")));
            assert_eq!(again[0].time.as_ref(), Some(time));
        }
    }
    input.ends_with(b"\n") && !commands.is_empty()
}

fn converse(input: impl AsyncRead + Send + Sync + Unpin + 'static) -> (Vec<FuzzedCommand>, String) {
    let (mut client, server) = tokio::io::duplex(64 << 10);
    let mut replies = String::new();
    let (commands, read) = block_on(async {
        tokio::join!(read_commands(tokio::io::join(input, server)), client.read_to_string(&mut replies))
    });
    read.expect("replies are UTF-8");
    (commands, replies)
}
