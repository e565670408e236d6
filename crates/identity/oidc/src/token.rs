//! Signed tokens (JWT, RFC 7519), verified with a provider's keys (JWK, RFC 7517).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey, crypto};
use serde::Deserialize;
use serde_json::{Map, Value};

/// The tolerated clock skew between the provider and this node.
const LEEWAY_S: u64 = 60;
/// The library accepts RSA keys of any size.
const RSA_MODULUS_BYTES_MIN: usize = 2048 / 8;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("the token is malformed")]
    Malformed,
    #[error("the token is signed with {0:?}, which is not accepted")]
    Algorithm(String),
    #[error("the token is not signed by any of the provider's keys")]
    UnknownKey,
    #[error("the token's signature is invalid")]
    Signature,
    #[error("{0}")]
    Claim(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Keys {
    keys: Vec<Key>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct Key {
    kty: String,
    kid: Option<String>,
    #[serde(rename = "use")]
    purpose: Option<String>,
    crv: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
}

pub(crate) type Claims = Map<String, Value>;

fn decode(text: &str) -> Result<Vec<u8>, TokenError> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).map_err(|_| TokenError::Malformed)
}

impl Keys {
    /// Verifies a token's signature with one of the keys, and returns its claims. [`check`] validates the audience and expiry.
    pub(crate) fn open(&self, token: &str) -> Result<Claims, TokenError> {
        let (signed, signature) = token.rsplit_once('.').ok_or(TokenError::Malformed)?;
        let (header, body) = signed.split_once('.').ok_or(TokenError::Malformed)?;
        let header: Header = serde_json::from_slice(&decode(header)?).map_err(|_| TokenError::Malformed)?;
        decode(signature)?;
        let is_meant = |key: &&Key| {
            let is_named = header.kid.is_none() || key.kid.is_none() || key.kid == header.kid;
            is_named && key.purpose.as_deref().is_none_or(|purpose| purpose == "sig") && key.fits(&header.alg)
        };
        let mut keys = self.keys.iter().filter(is_meant).peekable();
        if keys.peek().is_none() {
            let is_known = Key::ALGORITHMS.contains(&header.alg.as_str());
            return Err(if is_known { TokenError::UnknownKey } else { TokenError::Algorithm(header.alg) });
        }
        if !keys.any(|key| key.has_signed(&header.alg, signed.as_bytes(), signature.trim_end_matches('='))) {
            return Err(TokenError::Signature);
        }
        serde_json::from_slice(&decode(body)?).map_err(|_| TokenError::Malformed)
    }
}

impl Key {
    /// Deliberately excludes "none" and the algorithms that use a shared secret.
    const ALGORITHMS: [&str; 9] = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA"];

    fn fits(&self, algorithm: &str) -> bool {
        match algorithm {
            "ES256" => self.kty == "EC" && self.crv == "P-256",
            "ES384" => self.kty == "EC" && self.crv == "P-384",
            "EdDSA" => self.kty == "OKP" && self.crv == "Ed25519",
            rsa => self.kty == "RSA" && Self::ALGORITHMS.contains(&rsa),
        }
    }

    fn has_signed(&self, algorithm: &str, signed: &[u8], signature: &str) -> bool {
        let (Some(key), Ok(algorithm)) = (self.for_library(), algorithm.parse::<Algorithm>()) else { return false };
        crypto::verify(signature, signed, &key, algorithm).unwrap_or(false)
    }

    /// The library's own JWK type would reject the whole set if one key had padding or an unknown field value.
    fn for_library(&self) -> Option<DecodingKey> {
        let x = self.x.trim_end_matches('=');
        let y = self.y.trim_end_matches('=');
        match self.kty.as_str() {
            "EC" => DecodingKey::from_ec_components(x, y).ok(),
            "OKP" if decode(x).ok()?.len() == 32 => DecodingKey::from_ed_components(x).ok(),
            "RSA" => {
                let modulus = decode(&self.n).ok()?;
                let exponent = decode(&self.e).ok()?;
                let bytes = modulus.iter().skip_while(|byte| **byte == 0).count();
                (bytes >= RSA_MODULUS_BYTES_MIN).then(|| DecodingKey::from_rsa_raw_components(&modulus, &exponent))
            }
            _ => None,
        }
    }
}

/// Refuses a token from another provider, for another client, or outside its validity period.
pub(crate) fn check(claims: &Claims, issuer: &str, client_id: &str, now_s: u64) -> Result<(), TokenError> {
    let wrong = |what: &str| Err(TokenError::Claim(what.to_owned()));
    if text(claims, "iss") != Some(issuer) {
        return wrong("the token is from another provider");
    }
    let audience = texts(claims, "aud");
    if !audience.contains(&client_id) {
        return wrong("the token is for another client");
    }
    if text(claims, "azp").is_some_and(|party| party != client_id)
        || (audience.len() > 1 && !claims.contains_key("azp"))
    {
        return wrong("the token was issued to another client");
    }
    let number = |name: &str| claims.get(name).and_then(Value::as_f64).map(|seconds| seconds as u64);
    if number("exp").is_none_or(|expires_s| expires_s.saturating_add(LEEWAY_S) <= now_s) {
        return wrong("the token has expired: check the clocks");
    }
    if number("iat").is_none_or(|issued_s| issued_s > now_s.saturating_add(LEEWAY_S)) {
        return wrong("the token is dated in the future: check the clocks");
    }
    Ok(())
}

pub(crate) fn text<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claims.get(name).and_then(Value::as_str)
}

/// Reads a claim that is either one string or a list of strings.
pub(crate) fn texts<'a>(claims: &'a Claims, name: &str) -> Vec<&'a str> {
    match claims.get(name) {
        Some(Value::String(one)) => vec![one],
        Some(Value::Array(several)) => several.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
    use serde_json::json;

    use super::*;

    fn encode(bytes: impl AsRef<[u8]>) -> String {
        URL_SAFE_NO_PAD.encode(bytes)
    }

    struct Signer(EcdsaKeyPair);

    impl Signer {
        fn new() -> Self {
            let random = SystemRandom::new();
            let pair = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
            Self(EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pair.as_ref(), &random).unwrap())
        }

        fn keys(&self) -> Keys {
            let point = self.0.public_key().as_ref();
            let x = encode(&point[1..33]);
            let y = encode(&point[33..]);
            serde_json::from_value(json!({"keys": [{"kty": "EC", "crv": "P-256", "kid": "1", "x": x, "y": y}]}))
                .unwrap()
        }

        fn sign(&self, header: &Value, claims: &Value) -> String {
            let signed = format!("{}.{}", encode(header.to_string()), encode(claims.to_string()));
            let signature = self.0.sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
            format!("{signed}.{}", encode(signature))
        }
    }

    #[test]
    fn only_tokens_signed_by_the_provider_are_accepted() {
        let signer = Signer::new();
        let other = Signer::new();
        let header = json!({"alg": "ES256", "kid": "1"});
        let claims = json!({"sub": "ann"});
        let token = signer.sign(&header, &claims);
        assert_eq!(text(&signer.keys().open(&token).unwrap(), "sub"), Some("ann"));
        assert_eq!(other.keys().open(&token), Err(TokenError::Signature));
        let unknown = signer.sign(&json!({"alg": "ES256", "kid": "2"}), &claims);
        assert_eq!(signer.keys().open(&unknown), Err(TokenError::UnknownKey));
        for algorithm in ["none", "HS256", "RS256"] {
            let forged = signer.sign(&json!({"alg": algorithm}), &claims);
            assert!(signer.keys().open(&forged).is_err(), "{algorithm}");
        }
        let [head, body, end] = token.split('.').collect::<Vec<_>>()[..] else { panic!("{token}") };
        let changed = format!("{head}.{}.{end}", encode(json!({"sub": "bob"}).to_string()));
        assert_eq!(signer.keys().open(&changed), Err(TokenError::Signature));
        for cut in ["", ".", "..", &format!("{head}.{body}"), &format!("{head}.{body}.")] {
            assert!(signer.keys().open(cut).is_err(), "{cut}");
        }
    }

    #[test]
    fn a_short_rsa_key_is_not_used() {
        let key =
            |bytes: usize| Key { kty: "RSA".into(), n: encode(vec![0xff; bytes]), e: "AQAB".into(), ..Key::default() };
        assert!(key(255).for_library().is_none() && key(256).for_library().is_some());
    }

    #[test]
    fn a_token_must_be_for_this_client_and_currently_valid() {
        let good = json!({"iss": "https://x", "aud": "flotilla", "exp": 1100, "iat": 1000, "sub": "ann"});
        let with = |name: &str, value: Value| {
            let mut claims = good.as_object().unwrap().clone();
            claims.insert(name.to_owned(), value);
            check(&claims, "https://x", "flotilla", 1050)
        };
        assert_eq!(with("aud", json!(["flotilla"])), Ok(()));
        assert_eq!(with("exp", json!(1000)), Ok(()), "within the leeway");
        for (name, value) in [
            ("iss", json!("https://x/")),
            ("aud", json!("another")),
            ("aud", json!(["flotilla", "another"])),
            ("azp", json!("another")),
            ("exp", json!(900)),
            ("exp", json!("soon")),
            ("iat", json!(2000)),
        ] {
            assert!(with(name, value.clone()).is_err(), "{name} {value}");
        }
    }
}
