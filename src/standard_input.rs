//! Lines on standard input: passwords, tokens, keys, a yes. On a terminal they are asked for; what is secret is not shown.

use std::io::{self, BufRead, IsTerminal, Read, Write};

use anyhow::{Context, Result, ensure};
use flotilla_config::text;
use rustix::process::{Signal, getpid, kill_process};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use zeroize::Zeroizing;

use crate::exit::{USAGE, coded};
use crate::output::remark;

const CTRL_C: u8 = 0x03;
const CTRL_D: u8 = 0x04;
const CTRL_U: u8 = 0x15;
const BACKSPACE: u8 = 0x08;
const DELETE: u8 = 0x7f;

/// The next line of standard input, exactly as it was written.
pub(crate) fn read_line(what: &str) -> Result<String> {
    let cannot = || format!("cannot read {what} from standard input");
    let text = if io::stdin().is_terminal() {
        ask(what).with_context(cannot)?
    } else {
        let line = Zeroizing::new(next_line(&mut io::stdin().lock()).with_context(cannot)?);
        let text = Zeroizing::new(text::decode(&line).map_err(|error| coded(USAGE, format!("{}: {error}", cannot())))?);
        text.lines().next().unwrap_or_default().to_owned()
    };
    ensure!(!text.is_empty(), "{what} is expected on standard input");
    Ok(text)
}

/// A password that somebody chooses for an account or administrator. On a terminal they type it twice, as they cannot see it.
pub(crate) fn read_new_password(name: &str) -> Result<String> {
    let password = read_line("the password")?;
    text::new_secret(password.as_bytes()).map_err(|error| coded(USAGE, format!("the password: {error}")))?;
    if io::stdin().is_terminal() {
        ensure!(read_line("the password again")? == password, "these are two passwords: nothing was changed");
    }
    if let Some(why) = weakness(&password, name) {
        remark(&format!("the password is easy to guess: {why}"));
    }
    Ok(password)
}

fn weakness(password: &str, name: &str) -> Option<&'static str> {
    const LENGTH_GOOD: usize = 10;
    if password.eq_ignore_ascii_case(name) {
        return Some("it is the name that it belongs to");
    }
    (password.chars().count() < LENGTH_GOOD).then_some("it has fewer than 10 characters")
}

/// Up to the end of a line and no further: another secret may follow.
fn next_line(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    input.read_until(b'\n', &mut line)?;
    // In UTF-16 of Windows a line end has a second byte.
    let is_utf16 = matches!(line[..], [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..]);
    if is_utf16 && line.ends_with(b"\n") && line.len() % 2 == 1 {
        input.take(1).read_to_end(&mut line)?;
    }
    Ok(line)
}

/// Goes on only if somebody at a terminal says yes.
#[expect(clippy::print_stderr, reason = "a question to a person at a terminal")]
pub(crate) fn confirm(question: &str) -> Result<()> {
    if !io::stdin().is_terminal() {
        return Err(coded(USAGE, format!("{question} There is no terminal to answer on: add --yes")));
    }
    eprint!("{question} [y/N] ");
    let mut line = String::new();
    io::stdin().read_line(&mut line).context("cannot read the answer")?;
    ensure!(matches!(line.trim(), "y" | "Y" | "yes"), "nothing is changed");
    Ok(())
}

fn ask(what: &str) -> io::Result<String> {
    let mut input = io::stdin().lock();
    let usual = tcgetattr(&input)?;
    let mut unseen = usual.clone();
    // Ctrl-C comes as a key, too: the signal would end the process before the terminal is as it was.
    unseen.local_modes.remove(LocalModes::ECHO | LocalModes::ICANON | LocalModes::ISIG);
    tcsetattr(&input, OptionalActions::Now, &unseen)?;
    // Input is read even if the prompt cannot be written.
    let _ = write!(io::stderr(), "{what}: ");
    let typed = line_of(input.by_ref().bytes());
    tcsetattr(&input, OptionalActions::Now, &usual)?;
    let _ = writeln!(io::stderr());
    match typed? {
        Some(line) => Ok(line),
        None => {
            kill_process(getpid(), Signal::INT)?;
            Err(io::ErrorKind::Interrupted.into())
        }
    }
}

/// The line that these keystrokes produce; `None` after Ctrl-C.
fn line_of(keys: impl Iterator<Item = io::Result<u8>>) -> io::Result<Option<String>> {
    let mut line = Zeroizing::new(Vec::new());
    for key in keys {
        match key? {
            b'\n' | b'\r' | CTRL_D => break,
            CTRL_C => return Ok(None),
            CTRL_U => line.clear(),
            // A character has one byte that does not go on with another.
            BACKSPACE | DELETE => while line.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {},
            byte => line.push(byte),
        }
    }
    let text = std::str::from_utf8(&line).map_err(|_| io::Error::from(io::ErrorKind::InvalidData))?;
    Ok(Some(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_taken_one_by_one_in_each_encoding() {
        let utf16: Vec<u8> = "\u{feff}first\r\nsecond\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for input in [b"first\r\nsecond\n".to_vec(), b"first\nsecond".to_vec(), "\u{feff}first\nsecond".into(), utf16] {
            let mut rest = &input[..];
            for expected in ["first", "second"] {
                let line = text::decode(&next_line(&mut rest).unwrap()).unwrap();
                assert_eq!(line.trim_end_matches('\n'), expected, "{input:?}");
            }
        }
    }

    #[test]
    fn keys_make_a_line() {
        for (keys, line) in [
            ("secret\nmore", Some("secret")),
            ("wrong\u{15}right\r", Some("right")),
            ("a\u{7f}\u{7f}pä€\u{8}\u{7f}ass\u{4}", Some("pass")),
            ("\n", Some("")),
            ("secret\u{3}\n", None),
        ] {
            assert_eq!(line_of(keys.bytes().map(Ok)).unwrap().as_deref(), line, "{keys:?}");
        }
        assert!(line_of([Ok(0xff), Ok(b'\n')].into_iter()).is_err());
    }
}
