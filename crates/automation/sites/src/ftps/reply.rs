//! Commands and replies of the control connection (RFC 959, section 4.2), without I/O.

use std::fmt;

use zeroize::Zeroizing;

use crate::error::{IN_USE, Result, STORAGE_FAILED, SiteError, printable};
use crate::names::{from_bytes, readable, to_bytes};
use crate::wording::{PathRefusal, reports_no_entries};

/// Long enough for a legal notice in a greeting.
const REPLY_BYTES_MAX: usize = 64 * 1024;
/// The lines of a refusal that a message quotes.
const QUOTED_LINES_MAX: usize = 4;
/// Telnet's escape. Some servers remove it from a command together with the bytes behind it, and others do not.
const TELNET_ESCAPE: u8 = 0xff;

const CROWDED_PHRASES: [&str; 4] = ["too many", "maximum", "limit", "already"];
const CONNECTION_PHRASES: [&str; 5] = ["connect", "client", "session", "users", "logged in"];
const LOCKED_PHRASES: [&str; 5] = ["attempt", "fail", "password", "lock", "incorrect"];
const LOGIN_PHRASES: [&str; 5] = ["login", "logon", "password", "account", "authenticat"];
/// The texts of vsftpd and Pure-FTPd.
const UNREADABLE_PHRASES: [&str; 2] = ["failed to open directory", "unable to read"];

/// Exactly one command with its line ending. It may hold a password.
pub(super) struct FtpCommandLine(Zeroizing<Vec<u8>>);

impl FtpCommandLine {
    pub(super) fn bare(command: &'static str) -> Self {
        Self(Zeroizing::new([command.as_bytes(), b"\r\n"].concat()))
    }

    /// The error does not repeat the argument.
    pub(super) fn new(verb: &str, argument: &str) -> Result<Self> {
        if !can_be_sent(verb) || !can_be_sent(argument) {
            return Err(SiteError::Invalid(format!(
                "the argument of {verb} contains a line break, a zero byte or the byte 255, which FTP cannot carry"
            )));
        }
        let argument = Zeroizing::new(to_bytes(argument));
        Ok(Self(Zeroizing::new([verb.as_bytes(), b" ", argument.as_slice(), b"\r\n"].concat())))
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// Whether every server reads the text as the argument of one command.
pub(super) fn can_be_sent(argument: &str) -> bool {
    !Zeroizing::new(to_bytes(argument)).iter().any(|byte| matches!(*byte, b'\r' | b'\n' | 0 | TELNET_ESCAPE))
}

/// Whether the text with which a server hangs up blames the credentials.
pub(super) fn blames_login(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let has = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
    has(&LOGIN_PHRASES) && has(&LOCKED_PHRASES)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SiteReply {
    pub code: u16,
    /// At least one line, without line endings. The first and the last begin with the code.
    pub lines: Vec<Vec<u8>>,
}

impl fmt::Display for SiteReply {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.lines.first().map(|line| String::from_utf8_lossy(line)).unwrap_or_default();
        write!(formatter, "\"{}\"", printable(&line))
    }
}

impl SiteReply {
    pub(super) fn is_preliminary(&self) -> bool {
        self.code < 200
    }

    pub(super) fn is_positive(&self) -> bool {
        (200..300).contains(&self.code)
    }

    pub(super) fn is_unknown_command(&self) -> bool {
        matches!(self.code, 500 | 502 | 504)
    }

    /// The last line without its code.
    pub(super) fn text(&self) -> &[u8] {
        self.lines.last().and_then(|line| line.get(4..)).unwrap_or_default()
    }

    /// Each line with its code, shortened for a message.
    pub(super) fn texts(&self) -> impl Iterator<Item = String> {
        self.lines.iter().map(|line| printable(&String::from_utf8_lossy(line)))
    }

    fn lowercase(&self) -> String {
        from_bytes(&self.lines.join(&b' ')).to_ascii_lowercase()
    }

    /// `path` is the command's argument. Servers repeat it, and its words must not count.
    fn lowercase_without(&self, path: &str) -> String {
        self.lowercase().replace(&path.to_ascii_lowercase(), " ")
    }

    /// Some servers repeat the command that they refuse.
    pub(super) fn hiding(mut self, password: &str) -> Self {
        for line in &mut self.lines {
            *line = String::from_utf8_lossy(line).replace(password, "***").into_bytes();
        }
        self
    }

    /// Checks the positive reply that ends a listing. Servers report missing entries only in its text.
    pub(super) fn check_listing(&self, folder: &str) -> Result<()> {
        let text = self.lowercase_without(folder);
        if UNREADABLE_PHRASES.iter().any(|phrase| text.contains(phrase)) {
            return Err(SiteError::Refused(format!("the server returned {self}; check the user's permissions")));
        }
        if text.contains("truncated") {
            return Err(SiteError::Refused(format!(
                "the server lists only a part of {:?} ({:?}); move old files out of it, or ask the partner to raise the limit",
                readable(folder),
                printable(&String::from_utf8_lossy(self.text()))
            )));
        }
        Ok(())
    }

    /// The code 550 covers every reason, so only the text can tell them apart.
    pub(super) fn refusal(&self, path: &str) -> PathRefusal {
        match PathRefusal::of(&self.lowercase(), path) {
            _ if self.is_unknown_command() || (530..540).contains(&self.code) => PathRefusal::Denied,
            PathRefusal::Missing if !matches!(self.code, 450 | 501 | 550 | 553) => PathRefusal::Unexplained,
            // These codes concern the data connection.
            PathRefusal::StorageFailure if matches!(self.code, 425 | 426) => PathRefusal::Unexplained,
            _ if self.code < 400 => PathRefusal::Unexplained,
            refusal => refusal,
        }
    }

    /// Whether this refusal may concern a missing file, although it does not say so clearly.
    pub(super) fn is_vague(&self, path: &str) -> bool {
        self.code == 550 && matches!(self.refusal(path), PathRefusal::Unexplained | PathRefusal::Ambiguous)
    }

    /// Whether this refusal of a listing means that the folder is empty.
    pub(super) fn reports_no_entries(&self, folder: &str) -> bool {
        matches!(self.code, 450 | 501 | 550 | 553) && reports_no_entries(&self.lowercase(), folder)
    }

    /// IIS refuses a login like this if several sites share its address.
    pub(super) fn asks_for_host(&self) -> bool {
        self.code == 530 && self.lowercase().contains("hostname is expected")
    }

    /// The error for a reply other than the expected one.
    pub(super) fn error(&self, path: &str) -> SiteError {
        // z/OS gives a code in the first line, and the reason in the next.
        let lines: Vec<_> = self.texts().take(QUOTED_LINES_MAX).collect();
        let text = format!("the server returned \"{}\" for {:?}", lines.join(" "), readable(path));
        match self.code {
            _ if self.refusal(path) == PathRefusal::Missing => SiteError::Missing(readable(path)),
            _ if self.refusal(path) == PathRefusal::InUse => SiteError::Failed(text + IN_USE),
            _ if self.refusal(path) == PathRefusal::StorageFailure => SiteError::Failed(text + STORAGE_FAILED),
            // 522 is a failed TLS handshake of the data connection, and 552 a full disk.
            400..=499 | 522 | 552 => SiteError::Failed(text),
            500.. => SiteError::Refused(text),
            _ => SiteError::Interrupted(text),
        }
    }

    /// The error for a refused `USER` or `PASS`. ProFTPD uses 530 for a limit on connections too, which says nothing about the password.
    pub(super) fn login_error(&self) -> SiteError {
        let text = self.lowercase();
        let has = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
        let is_crowded = has(&CROWDED_PHRASES) && has(&CONNECTION_PHRASES) && !has(&LOCKED_PHRASES);
        match self.code {
            332 => SiteError::Refused("the server requires an account (ACCT), which is not supported".into()),
            _ if self.asks_for_host() => SiteError::Refused(format!(
                "the server returned {self}: it hosts several sites, and none under the name in the address. \
                 Use the name that the partner has given you, or set `user` to NAME|USER"
            )),
            _ if is_crowded => {
                SiteError::Unreachable(format!("the server returned {self}; if this recurs, lower `max_connections`"))
            }
            421 | 450..=452 if !blames_login(&text) => {
                SiteError::Unreachable(format!("the server returned {self} for the login"))
            }
            _ => SiteError::LoginRejected(format!(
                "the server rejected the login with {self}; check the user and the password"
            )),
        }
    }

    /// The port in a reply to `EPSV` (RFC 2428) or `PASV`. The address in the latter is never read.
    pub(super) fn passive_port(&self) -> Option<u16> {
        let text = String::from_utf8_lossy(self.text());
        match self.code {
            229 => {
                let inner = text.split_once('(')?.1;
                inner.split(inner.chars().next()?).nth(3)?.parse().ok()
            }
            227 => {
                text.split(|character: char| !character.is_ascii_digit() && !", ".contains(character)).find_map(|run| {
                    let numbers: Vec<u8> =
                        run.split(',').map(|number| number.trim().parse().ok()).collect::<Option<_>>()?;
                    let [_, _, _, _, high, low] = numbers[..] else { return None };
                    Some(u16::from_be_bytes([high, low]))
                })
            }
            _ => None,
        }
    }

    /// The folder in a reply to `PWD`, where a quotation mark in the name is doubled.
    pub(super) fn quoted_path(&self) -> Option<String> {
        let mut bytes = self.text().iter().copied().skip_while(|byte| *byte != b'"').skip(1).peekable();
        let mut path = Vec::new();
        loop {
            match bytes.next()? {
                b'"' if bytes.next_if_eq(&b'"').is_none() => return Some(from_bytes(&path)),
                byte => path.push(byte),
            }
        }
    }

    /// Whether a reply to `FEAT` lists the feature (RFC 2389).
    pub(super) fn offers(&self, feature: &str) -> bool {
        let names = |line: &Vec<u8>| {
            let line = line.strip_prefix(b"211-").unwrap_or(line).trim_ascii();
            line.split(|byte| *byte == b' ').next().is_some_and(|name| name.eq_ignore_ascii_case(feature.as_bytes()))
        };
        self.is_positive() && self.lines.iter().any(names)
    }
}

/// Assembles replies from bytes in any pieces.
#[derive(Default)]
pub(super) struct ReplyAssembler {
    line: Vec<u8>,
    lines: Vec<Vec<u8>>,
    bytes: usize,
}

impl ReplyAssembler {
    /// Takes bytes up to the end of the next line. Returns their number, and the reply if it is now complete.
    pub(super) fn feed(&mut self, input: &[u8]) -> Result<(usize, Option<SiteReply>)> {
        let end = input.iter().position(|byte| *byte == b'\n');
        let taken = end.map_or(input.len(), |end| end + 1);
        self.bytes += taken;
        if self.bytes > REPLY_BYTES_MAX {
            return Err(SiteError::Interrupted(format!("a reply is longer than {REPLY_BYTES_MAX} bytes")));
        }
        self.line.extend_from_slice(&input[..end.unwrap_or(taken)]);
        if end.is_none() {
            return Ok((taken, None));
        }
        let mut line = std::mem::take(&mut self.line);
        line.pop_if(|byte| *byte == b'\r');
        if line.is_empty() {
            return Ok((taken, None));
        }
        let code = code_of(self.lines.first().unwrap_or(&line)).ok_or_else(|| SiteError::malformed("FTP"))?;
        let is_last = code_of(&line) == Some(code) && line.get(3) != Some(&b'-');
        self.lines.push(line);
        Ok((taken, is_last.then(|| SiteReply { code, lines: std::mem::take(self).lines })))
    }
}

fn code_of(line: &[u8]) -> Option<u16> {
    let digits = line.get(..3).filter(|_| matches!(line.get(3), None | Some(b' ' | b'-')))?;
    str::from_utf8(digits).ok()?.parse().ok().filter(|code| (100..600).contains(code))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replies(text: &str, piece_bytes: usize) -> Result<Vec<SiteReply>> {
        let mut assembler = ReplyAssembler::default();
        let mut all = Vec::new();
        for mut piece in text.as_bytes().chunks(piece_bytes) {
            while !piece.is_empty() {
                let (taken, reply) = assembler.feed(piece)?;
                all.extend(reply);
                piece = &piece[taken..];
            }
        }
        Ok(all)
    }

    fn reply(text: &str) -> SiteReply {
        replies(&format!("{text}\r\n"), 100).unwrap().remove(0)
    }

    #[test]
    fn a_reply_ends_at_the_line_with_its_own_code() {
        let text =
            "220-Notice\r\n230 not the end\r\n 220 nor this\r\n220-nor this\r\n220 Ready\r\n\r\n200\n331 Next\r\n55";
        for piece_bytes in [1, 7, 1000] {
            let all = replies(text, piece_bytes).unwrap();
            let shapes: Vec<_> = all.iter().map(|reply| (reply.code, reply.lines.len())).collect();
            assert_eq!(shapes, [(220, 5), (200, 1), (331, 1)]);
        }
    }

    #[test]
    fn other_protocols_and_endless_replies_are_errors() {
        let line = format!("220 {}", "a".repeat(70_000));
        let lines = "220-a\r\n".repeat(10_000);
        for text in ["SSH-2.0-OpenSSH\r\n", "2200 a\r\n", "099 a\r\n", "+22 a\r\n", &line, &lines] {
            assert!(replies(text, 4096).is_err(), "{}", printable(text));
        }
    }

    #[test]
    fn an_argument_cannot_begin_a_second_command() {
        let escaped = from_bytes(b"a\xff\xf4b");
        for argument in ["a\r\nDELE b", "a\nb", "a\rb", "a\0b", &escaped] {
            assert!(FtpCommandLine::new("RETR", argument).is_err(), "{argument:?}");
        }
        assert_eq!(FtpCommandLine::new("RETR", "/ÿ %0d ").unwrap().as_bytes(), "RETR /ÿ %0d \r\n".as_bytes());
        assert_eq!(FtpCommandLine::new("RETR", &from_bytes(b"/\xe4")).unwrap().as_bytes(), b"RETR /\xe4\r\n");
    }

    #[test]
    fn passive_ports_are_read() {
        for (text, port) in [
            ("229 Entering Extended Passive Mode (|||6446|)", Some(6446)),
            ("229 ok (!!!6446!).", Some(6446)),
            ("229 ok (|||65536|)", None),
            ("229 ok (", None),
            ("227 Entering Passive Mode (10,0,0,7,195,80).", Some(50_000)),
            ("227 =10,0,0,7,195,80", Some(50_000)),
            ("227 Mode 2 (10, 0, 0, 7, 195, 80)", Some(50_000)),
            ("227 ok (10,0,0,7,256,80)", None),
            ("227 ok (10,0,7,195,80)", None),
            ("500 no (|||6446|)", None),
        ] {
            assert_eq!(reply(text).passive_port(), port, "{text}");
        }
    }

    #[test]
    fn the_words_of_a_path_do_not_explain_a_refusal() {
        use PathRefusal::{Denied, Missing, Unexplained};
        for (text, path, refusal) in [
            ("550 /a: No such file or directory", "/a", Missing),
            ("550-The system cannot find the file specified.\r\n550 End", "/a", Missing),
            ("550 Permission denied.", "/a", Denied),
            ("500 Command not found", "/a", Denied),
            ("550 Could not get file size.", "/a", Unexplained),
            ("550 /Not Found.txt: Permission denied", "/Not Found.txt", Denied),
            ("550 /denied.csv is not retrievable", "/denied.csv", Unexplained),
        ] {
            assert_eq!(reply(text).refusal(path), refusal, "{text}");
        }
    }

    #[test]
    fn a_limit_on_connections_is_not_a_rejected_login() {
        for (text, is_rejected) in [
            ("530 Login incorrect.", true),
            ("430 Invalid username or password", true),
            ("530 Too many failed attempts from this client", true),
            ("530 Sorry, the maximum number of clients (1) for this user are already connected.", false),
            ("421 There are too many connections from your internet address.", false),
            ("451 Try later", false),
            ("451 Authentication failed", true),
            ("499 No", true),
        ] {
            assert_eq!(matches!(reply(text).login_error(), SiteError::LoginRejected(_)), is_rejected, "{text}");
        }
    }

    #[test]
    fn a_farewell_counts_as_a_rejection_only_if_it_blames_the_login() {
        for (text, is_rejected) in [
            ("421 Too many failed logins, account locked", true),
            ("421 Incorrect password", true),
            ("421 Login timeout (300 seconds): closing control connection", false),
            ("421 Too many connection attempts", false),
            ("421 I can't accept more than 1 connections as the same user", false),
        ] {
            assert_eq!(blames_login(text), is_rejected, "{text}");
        }
    }

    #[test]
    fn a_reply_does_not_show_the_password() {
        let shown = reply("500 'PASS pä ss': command not understood").hiding("pä ss").to_string();
        assert_eq!(shown, "\"500 'PASS ***': command not understood\"");
    }

    #[test]
    fn a_listing_fails_if_its_last_reply_admits_missing_entries() {
        for (text, is_complete) in [
            ("226-Options: -a -l\r\n226 12 matches total", true),
            ("226 Successfully transferred \"/Truncated\"", true),
            ("226 Output truncated to 10000 matches", false),
            ("226-Options: -l\r\n226 Output truncated to 10000 matches", false),
            ("226-Sorry, we were unable to read [.]\r\n226 0 matches total", false),
            ("226 Transfer done (but failed to open directory).", false),
        ] {
            assert_eq!(reply(text).check_listing("/Truncated").is_ok(), is_complete, "{text}");
        }
    }

    #[test]
    fn the_home_folder_and_the_features_are_read() {
        assert_eq!(reply(r#"257 "/a ""b""" is "current""#).quoted_path().as_deref(), Some(r#"/a "b""#));
        assert_eq!(reply("257 \"/a").quoted_path(), None);
        let features = reply("211-Features:\r\n mlst type*;size*;\r\n211-UTF8\r\n211 End");
        assert!(features.offers("MLST") && features.offers("UTF8") && !features.offers("MLS"));
    }
}
