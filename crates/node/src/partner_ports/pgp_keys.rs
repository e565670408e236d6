//! Reads the OpenPGP key that an invited partner gives. The gateway lies below the crate that understands keys.

use flotilla_clock::now_ms;
use flotilla_gateway::PgpKeyRefusal;
use flotilla_model::GivenCredential;
use flotilla_openpgp::{PgpError, PublicKey};

pub(super) fn read_pgp_key(bytes: &[u8]) -> Result<GivenCredential, PgpKeyRefusal> {
    let key = PublicKey::parse(bytes).map_err(|error| match error {
        PgpError::NotPublic => PgpKeyRefusal::Private,
        PgpError::NoSelfSignature => PgpKeyRefusal::Unusable,
        _ => PgpKeyRefusal::Malformed,
    })?;
    key.check_usable(now_ms()).map_err(|_| PgpKeyRefusal::Unusable)?;
    let armoured = key.armored().map_err(|_| PgpKeyRefusal::Malformed)?;
    Ok(GivenCredential::PgpKey { fingerprint: key.fingerprint(), armoured })
}
