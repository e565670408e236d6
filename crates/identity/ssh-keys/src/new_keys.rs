//! Public keys to be added to an account.

use flotilla_config::parse_network;
use flotilla_model::SshKey;

use crate::authorized_keys::{AuthorizedKey, LineError, parse_authorized_keys};
use crate::public::{PublicKeyError, parse_public_key};

/// The keys as text, and the default restrictions for lines that specify none.
#[derive(Clone, Copy, Debug, Default)]
pub struct NewKeys<'a> {
    /// One key, or a whole `authorized_keys` file.
    pub text: &'a str,
    pub label: Option<&'a str>,
    pub networks: &'a [String],
    pub expires_ms: Option<u64>,
    pub added_by: &'a str,
    pub now_ms: u64,
}

/// Why the keys were rejected. None of them is added.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NewKeysError {
    #[error(transparent)]
    Key(#[from] PublicKeyError),
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Lines(Vec<LineError>),
    #[error("{0:?} is neither an address nor a network: write 192.0.2.7 or 10.0.0.0/8")]
    Network(String),
    #[error("the label {0:?} contains a line break or another control character: write it on one line")]
    Label(String),
}

impl NewKeys<'_> {
    /// Returns all the keys, or the reasons why some cannot be imported without changing their meaning.
    pub fn read(self) -> Result<Vec<SshKey>, NewKeysError> {
        let mut networks = Vec::new();
        // A list with only blank entries must be an error. Otherwise it would remove the restriction that it was meant to set.
        let has_one = self.networks.iter().any(|text| !text.trim().is_empty());
        for text in self.networks.iter().map(|text| text.trim()).filter(|text| !text.is_empty() || !has_one) {
            networks.push(parse_network(text).ok_or_else(|| NewKeysError::Network(text.to_owned()))?);
        }
        // A single key may span several lines, so its errors have no line number.
        let lines = match parse_public_key(self.text) {
            Ok(key) => vec![Ok(AuthorizedKey { line: 1, key, networks: Vec::new(), expires_ms: None })],
            // Each line of a private key would otherwise get an error of its own.
            Err(error @ PublicKeyError::Private) => return Err(error.into()),
            Err(error) => match parse_authorized_keys(self.text) {
                lines if matches!(lines[..], [] | [Err(LineError::Key { .. })]) => return Err(error.into()),
                lines => lines,
            },
        };
        let (keys, errors): (Vec<_>, Vec<_>) = lines.into_iter().partition(Result::is_ok);
        if !errors.is_empty() {
            return Err(NewKeysError::Lines(errors.into_iter().filter_map(Result::err).collect()));
        }
        let row = |found: AuthorizedKey| SshKey {
            fingerprint: found.key.fingerprint,
            public: found.key.public,
            label: self.label.map_or(found.key.comment, str::to_owned),
            expires_ms: found.expires_ms.or(self.expires_ms),
            networks: if found.networks.is_empty() { networks.clone() } else { found.networks },
            added_by: self.added_by.to_owned(),
            added_ms: self.now_ms,
            used_ms: None,
        };
        let keys: Vec<SshKey> = keys.into_iter().filter_map(Result::ok).map(row).collect();
        let breaks_lines = |character: char| character.is_control() || matches!(character, '\u{2028}' | '\u{2029}');
        match keys.iter().find(|key| key.label.contains(breaks_lines)) {
            Some(key) => Err(NewKeysError::Label(key.label.clone())),
            None => Ok(keys),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    #[test]
    fn a_single_key_and_a_file_of_keys_are_both_accepted() {
        let networks = ["10.0.0.*".to_owned(), " ".to_owned()];
        let read = |text: &str| NewKeys { text, networks: &networks, ..NewKeys::default() }.read();
        let one = read(&format!("{KEY} ann@north")).unwrap();
        assert_eq!((one[0].label.as_str(), one[0].networks.as_slice()), ("ann@north", &["10.0.0.0/24".to_owned()][..]));
        let file = read(&format!("# keys\n{KEY} a\nfrom=\"192.0.2.7\" {KEY} b\n")).unwrap();
        assert_eq!((file.len(), file[1].networks.as_slice()), (2, &["192.0.2.7".to_owned()][..]));
        assert_eq!(read("hello").unwrap_err().to_string(), PublicKeyError::Malformed.to_string());
        let private = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\n-----END OPENSSH PRIVATE KEY-----";
        assert_eq!(read(private).unwrap_err().to_string(), PublicKeyError::Private.to_string());
        let error = read(&format!("{KEY} a\nhello\ncert-authority {KEY}\n")).unwrap_err().to_string();
        assert!(error.contains("line 2: ") && error.contains("line 3: "), "{error}");
    }

    #[test]
    fn errors_name_the_input_that_cannot_be_imported() {
        let refusal = |keys: NewKeys<'_>| keys.read().unwrap_err().to_string();
        let plain = NewKeys { text: KEY, ..NewKeys::default() };
        for label in ["a\nb", "a\rb", "a\u{2028}b", "\u{1b}[2J"] {
            assert!(refusal(NewKeys { label: Some(label), ..plain }).contains("on one line"), "{label:?}");
        }
        assert!(refusal(NewKeys { text: &format!("{KEY} a\u{1b}b"), ..plain }).contains("on one line"));
        assert!(refusal(NewKeys { networks: &[String::new()], ..plain }).contains("neither an address"));
        assert!(refusal(NewKeys { text: &format!("form=\"::1\" {KEY}"), ..plain }).contains("form=::1"));
    }
}
