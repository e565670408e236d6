//! The names that `Sftp.disabledAlgorithms` accepts. A test of the SFTP server compares them with the algorithms that it offers.

/// Key exchanges, host key algorithms, ciphers and MACs. Each kind has those of both ports, and then those of only the legacy port.
pub const SSH_ALGORITHMS: [(&str, &str); 4] = [
    (
        "mlkem768x25519-sha256 curve25519-sha256 curve25519-sha256@libssh.org ecdh-sha2-nistp256 ecdh-sha2-nistp384 \
         ecdh-sha2-nistp521",
        "diffie-hellman-group14-sha256 diffie-hellman-group-exchange-sha256",
    ),
    ("ssh-ed25519 ecdsa-sha2-nistp256 ecdsa-sha2-nistp384 ecdsa-sha2-nistp521 rsa-sha2-512 rsa-sha2-256", "ssh-rsa"),
    (
        "aes128-gcm@openssh.com aes256-gcm@openssh.com aes256-ctr aes192-ctr aes128-ctr",
        "aes256-cbc aes192-cbc aes128-cbc",
    ),
    ("hmac-sha2-512-etm@openssh.com hmac-sha2-256-etm@openssh.com hmac-sha2-512 hmac-sha2-256", "hmac-sha1"),
];

/// The list in its stored form. `None` if a name is unknown, or if no client could connect without these algorithms.
pub(super) fn disabled(text: &str) -> Option<String> {
    let mut names: Vec<&str> = text.split([' ', ',']).filter(|name| !name.is_empty()).collect();
    names.sort_unstable();
    names.dedup();
    let is_known = |name: &&str| {
        SSH_ALGORITHMS.iter().any(|(strong, weak)| strong.split(' ').chain(weak.split(' ')).any(|known| known == *name))
    };
    let leaves_one = |(strong, _): &(&str, &str)| strong.split(' ').any(|name| !names.contains(&name));
    (names.iter().all(is_known) && SSH_ALGORITHMS.iter().all(leaves_one)).then(|| names.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_algorithms_are_disabled_and_never_all_of_a_kind() {
        assert_eq!(disabled("hmac-sha1, aes128-cbc hmac-sha1").as_deref(), Some("aes128-cbc hmac-sha1"));
        assert_eq!([disabled("aes128-cbd"), disabled(SSH_ALGORITHMS[2].0)], [None, None]);
    }
}
