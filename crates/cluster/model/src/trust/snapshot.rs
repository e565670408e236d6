//! The stored tables of the CAs, certificates, host keys and the cluster secret.

use crate::snapshot::{Part, table_part};

pub(crate) const AUTHORITIES: Part = table_part!(named, |state| state.trust.authorities);
pub(crate) const CERTIFICATES: Part = table_part!(named, |state| state.trust.certificates);
pub(crate) const REVOCATIONS: Part = table_part!(named, |state| state.trust.revocations);
pub(crate) const SECRET_ROTATIONS: Part = table_part!(named, |state| state.trust.secret_rotations);
pub(crate) const ACME_CERTIFICATES: Part = table_part!(named, |state| state.trust.acme_certificates);
pub(crate) const SSH_HOST_KEYS: Part = table_part!(named, |state| state.trust.ssh_host_keys);
