//! Recognises the passwords that a guesser tries first (NIST SP 800-63B-4, 3.1.1.2).
//!
//! Lists of leaked passwords hold few entries of 15 characters, and most of those are short ones that were repeated or padded. So this
//! module has no such list. It splits a password into the pieces that its owner chose, and counts them.

use thiserror::Error;

use crate::{CredentialError, PasswordRules};

/// The minimum for a password that may be the only factor.
const CHOSEN_CHARACTERS_MIN: usize = 15;
const PIECES_MIN: usize = 10;
/// Bounds the search for repetitions.
const EXAMINED_CHARACTERS_MAX: usize = 128;
const PATTERN_CHARACTERS_MIN: usize = 3;
/// Shorter names, and shorter words of a name, occur in good passwords by chance.
const NAME_CHARACTERS_MIN: usize = 4;
const NAME_WORD_CHARACTERS_MIN: usize = 5;

/// The words that this product and a form for a password suggest, in the languages of the partner's page.
const EXPECTED_WORDS: &str = "password passwort kennwort motdepasse passphrase secret geheim welcome willkommen bienvenue \
    hello hallo bonjour letmein changeme iloveyou login admin administrator default test user partner account flotilla sftp \
    file transfer upload download bank spring summer autumn winter sommer herbst printemps automne hiver \
    january february march april june july august september october november december januar februar juni juli oktober dezember \
    janvier fevrier avril juin juillet septembre octobre novembre decembre";
/// The alphabet, and the rows and columns of English, German and French keyboards.
const SEQUENCES: [&str; 14] = [
    "abcdefghijklmnopqrstuvwxyz",
    "012345678901234567890",
    "!@#$%^&*()",
    "!\"§$%&/()=",
    "qwertyuiopasdfghjklzxcvbnm",
    "qwertzuiopasdfghjklyxcvbnm",
    "azertyuiopqsdfghjklmwxcvbn",
    "1qaz2wsx3edc4rfv5tgb6yhn7ujm",
    "1qay2wsx3edc4rfv5tgb6zhn7ujm",
    "qazwsxedcrfvtgbyhnujmikolp",
    "zaq1xsw2cde3vfr4bgt5nhy6mju7",
    "1q2w3e4r5t6y7u8i9o0p",
    "1q2w3e4r5t6z7u8i9o0p",
    "a1b2c3d4e5f6g7h8i9",
];

/// Why a password that is long enough is still easy to guess.
#[derive(Debug, Error, Clone, Copy, PartialEq, Eq)]
pub enum Weakness {
    #[error("the password contains the name of the login, the account or the company")]
    ContainsName,
    #[error("the password consists mostly of repetitions, sequences, years and words such as 'password'")]
    Predictable,
}

impl PasswordRules {
    /// The minimum length of a password that a person chooses.
    pub fn chosen_characters_min(&self) -> usize {
        self.characters_min.max(CHOSEN_CHARACTERS_MIN)
    }

    /// Like [`Self::check`], and refuses weak passwords. `names` are those that a guesser knows, such as the login's and the company's.
    pub fn check_choice(&self, password: &str, names: &[&str]) -> Result<(), CredentialError> {
        if password.chars().count() < self.chosen_characters_min() {
            return Err(CredentialError::TooShort(self.chosen_characters_min()));
        }
        self.check(password)?;
        if names.iter().any(|name| contains_name(password, name)) {
            return Err(CredentialError::Weak(Weakness::ContainsName));
        }
        let characters: Vec<char> = password.to_lowercase().chars().take(EXAMINED_CHARACTERS_MAX).collect();
        if count_pieces(&characters) < PIECES_MIN { Err(CredentialError::Weak(Weakness::Predictable)) } else { Ok(()) }
    }
}

/// Why a person could not choose this password. An administrator who sets it is only warned, because scripts have to keep working.
pub fn weakness(password: &str, name: &str) -> Option<CredentialError> {
    PasswordRules { characters_min: 0, kinds_min: 0 }.check_choice(password, &[name]).err()
}

/// The letter that a look-alike stands for. `l` becomes `i`, because `1` replaces both.
fn plain_letter(character: char) -> char {
    match character {
        '4' | '@' => 'a',
        '3' => 'e',
        '1' | '!' | 'l' => 'i',
        '0' => 'o',
        '5' | '$' => 's',
        '7' => 't',
        other => other,
    }
}

fn contains_name(password: &str, name: &str) -> bool {
    let plain = |text: &str| -> String {
        text.to_lowercase().chars().map(plain_letter).filter(|character| character.is_alphanumeric()).collect()
    };
    let words = name.split(|character: char| !character.is_alphanumeric());
    let words = words.filter(|word| word.chars().count() >= NAME_WORD_CHARACTERS_MIN);
    let password = plain(password);
    words.chain([name]).map(plain).any(|word| word.chars().count() >= NAME_CHARACTERS_MIN && password.contains(&word))
}

/// A piece is a single character, or the longest pattern that begins there.
fn count_pieces(password: &[char]) -> usize {
    let mut sequences: Vec<Vec<char>> = SEQUENCES.iter().map(|sequence| sequence.chars().collect()).collect();
    sequences.extend(SEQUENCES.iter().map(|sequence| sequence.chars().rev().collect()));
    let mut pieces = 0;
    let mut at = 0;
    while at < password.len() {
        let rest = &password[at..];
        let shared = |other: &[char]| rest.iter().zip(other).take_while(|(one, other)| one == other).count();
        let repeated = (0..at).map(|earlier| shared(&password[earlier..]));
        let in_sequence = sequences.iter().flat_map(|all| (0..all.len()).map(move |start| &all[start..])).map(shared);
        let is_next = |word: &&str| {
            word.chars().map(plain_letter).eq(rest.iter().take(word.len()).map(|character| plain_letter(*character)))
        };
        let words = EXPECTED_WORDS.split_whitespace().filter(is_next).map(str::len);
        let year = matches!(rest, ['1', '9', '0'..='9', '0'..='9', ..] | ['2', '0', '0'..='9', '0'..='9', ..]);
        let longest = repeated.chain(in_sequence).chain(words).chain(year.then_some(4)).max();
        at += longest.filter(|length| *length >= PATTERN_CHARACTERS_MIN).unwrap_or(1);
        pieces += 1;
    }
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random_password;

    fn check(password: &str) -> Result<(), CredentialError> {
        PasswordRules { characters_min: 8, kinds_min: 1 }.check_choice(password, &["payments@nordwind.example", "ann"])
    }

    #[test]
    fn weak_choices_are_refused() {
        assert_eq!(check("password"), Err(CredentialError::TooShort(15)));
        assert_eq!(check("äöüéèàç-äöüéè"), Err(CredentialError::TooShort(15)));
        assert_eq!(check(&"x".repeat(2000)), Err(CredentialError::TooLong));
        for password in ["the N0rd-Wind blows hard", "my payments are quick"] {
            assert_eq!(check(password), Err(CredentialError::Weak(Weakness::ContainsName)), "{password}");
        }
        for password in [
            "passwordpassword",
            "P@ssw0rd1234567!",
            "aaaaaaaaaaaaaaaaaaaa",
            "                ",
            "qwertzuiopasdfgh",
            "1q2w3e4r5t6y7u8i",
            "987654321987654321",
            "Willkommen2026!!",
            "Dezember2026!1234",
            "Summer2026-Winter2027",
            "dragondragondragon",
        ] {
            assert_eq!(check(password), Err(CredentialError::Weak(Weakness::Predictable)), "{password}");
        }
    }

    #[test]
    fn phrases_and_generated_passwords_pass() {
        for password in ["violet tractor marmalade", "annual rain in Oslo", "Größe zählt über Nacht", "k8Vq-2mXz-p4Ld9"]
        {
            assert_eq!(check(password), Ok(()), "{password}");
        }
        assert_eq!(check(&random_password().unwrap()), Ok(()));
    }
}
