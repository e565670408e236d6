//! The emergency way around four eyes, for a caller on the node's own host.

use actix_web::HttpRequest;
use flotilla_api::EMERGENCY_HEADER;
use percent_encoding::percent_decode;

use super::caller::FolderReader;
use super::{Caller, Credential};
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::connection::is_from_own_host;

const REASON_BYTES_MAX: usize = 200;

/// Adds the reason in the request's header, if any, to the caller's credential.
pub(super) fn declare(request: &HttpRequest, caller: &mut Caller) -> Result<(), ApiError> {
    let Some(value) = request.headers().get(EMERGENCY_HEADER) else { return Ok(()) };
    accept(&mut caller.credential, is_from_own_host(request), value.as_bytes())
}

/// The login of another member is not enough, because it can be derived from the cluster secret, which every backup contains.
fn accept(credential: &mut Credential, is_from_own_host: bool, header: &[u8]) -> Result<(), ApiError> {
    let (Credential::LocalToken(FolderReader { node: None, emergency, .. }), true) = (credential, is_from_own_host)
    else {
        let error =
            ApiError::new(Code::Forbidden, "an emergency change needs a node's own folder, on that node's host");
        return Err(error.remedy("run the command there, with --config"));
    };
    let reason = percent_decode(header).decode_utf8().unwrap_or_default();
    let reason = reason.trim();
    if !(1..=REASON_BYTES_MAX).contains(&reason.len()) || reason.chars().any(char::is_control) {
        let detail = format!("the reason must be a single line of 1 to {REASON_BYTES_MAX} bytes");
        return Err(ApiError::invalid("emergency", detail));
    }
    *emergency = Some(reason.to_owned());
    Ok(())
}

#[cfg(test)]
mod tests {
    use flotilla_model::{EMERGENCY_CREDENTIAL, LOCAL_CREDENTIAL, NodeId};

    use super::*;

    #[test]
    fn only_the_own_token_on_the_own_host_declares_an_emergency() {
        let local = |node| Credential::LocalToken(FolderReader::new(node, None));
        assert!(local(None).to_string().starts_with(LOCAL_CREDENTIAL));
        for (mut credential, is_from_own_host, header) in [
            (local(None), false, "fire"),
            (local(Some(NodeId(2))), true, "fire"),
            (Credential::Password, true, "fire"),
            (local(None), true, "%20"),
            (local(None), true, "a%0Ab"),
        ] {
            assert!(accept(&mut credential, is_from_own_host, header.as_bytes()).is_err(), "{credential} {header}");
        }
        let mut credential = local(None);
        accept(&mut credential, true, b"INC%207").unwrap();
        assert_eq!(credential.to_string(), format!("{EMERGENCY_CREDENTIAL} (INC 7), local token"));
    }
}
