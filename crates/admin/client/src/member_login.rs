//! Logs in to one member with the credentials in another member's folder. Commands use this on a host whose own node is down.
//!
//! Anyone who can read a member's folder can already administer the cluster through that member; see [`crate::LocalToken`]. To log in to
//! other members, the client presents a signed statement that is valid for a few minutes. Creating it requires both the member's CA key and
//! the cluster secret, so a copy of the folder is useless once the member is removed or the secret is rotated.
//!
//! The text is `flotilla-member1_` followed by base64 (URL alphabet, no padding) of the node id (8 bytes), the time (8 bytes, milliseconds
//! since 1970), a MAC under the cluster secret (32 bytes) and the CA's signature.

use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_model::{NodeId, State};
use flotilla_pki::{Authority, Key, Purpose, SecretSet, Store, StoreError, is_signed_by, parse_chain_pem};
use thiserror::Error;
use zeroize::Zeroizing;

const PREFIX: &str = "flotilla-member1_";
/// Node id and time.
const STATEMENT_LENGTH: usize = 16;
const MAC_LENGTH: usize = 32;
/// The tolerance for clock skew. A new login text is created for each request.
const VALID_MS: u64 = 5 * 60_000;

#[derive(Debug, Error)]
pub enum MemberLoginError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the node has no internal CA")]
    NoAuthority,
}

/// Credentials from a member's folder. Anyone who can read that folder can use them to log in to the other members.
#[derive(Clone)]
pub struct MemberLogin {
    node: NodeId,
    signer: Arc<LazyLock<Option<Signer>, LoadSigner>>,
}

type LoadSigner = Box<dyn FnOnce() -> Option<Signer> + Send>;

struct Signer {
    authority: Authority,
    key: Key,
}

impl Signer {
    fn load(store: &Store) -> Result<Self, MemberLoginError> {
        let authority = store.load_authority()?.ok_or(MemberLoginError::NoAuthority)?;
        Ok(Self { authority, key: store.load_secrets()?.current().derive(Purpose::MemberLogin) })
    }
}

impl MemberLogin {
    /// The credentials of the member `node`. They are loaded only when another member is asked, because `open` may have to fetch the root
    /// key. If that fails, `report` gets the reason, and no other member is asked.
    pub fn deferred<E: std::fmt::Display>(
        node: NodeId,
        open: impl FnOnce() -> Result<Store, E> + Send + 'static,
        report: fn(&str),
    ) -> Self {
        let load = move || {
            let store = open().inspect_err(|error| report(&error.to_string())).ok()?;
            Signer::load(&store).inspect_err(|error| report(&error.to_string())).ok()
        };
        Self::with(node, Box::new(load))
    }

    fn with(node: NodeId, load: LoadSigner) -> Self {
        Self { node, signer: Arc::new(LazyLock::new(load)) }
    }

    /// The text that follows `Authorization: Bearer`, for a request sent now.
    pub(crate) fn to_text(&self, now_ms: u64) -> Option<Zeroizing<String>> {
        let statement = [self.node.0.to_be_bytes(), now_ms.to_be_bytes()].concat();
        let signer = LazyLock::force(&self.signer).as_ref()?;
        let signature = signer.authority.sign_statement(&statement).ok()?;
        let bytes = [&statement, &signer.key.mac(&[&statement])[..], &signature].concat();
        Some(Zeroizing::new(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))))
    }
}

impl std::fmt::Debug for MemberLogin {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "MemberLogin({})", self.node)
    }
}

/// Verifies a login text, and returns the member whose folder it came from.
pub fn member_of(text: &str, state: &State, secrets: &SecretSet, now_ms: u64) -> Option<NodeId> {
    let bytes = URL_SAFE_NO_PAD.decode(text.strip_prefix(PREFIX)?).ok()?;
    let (statement, rest) = bytes.split_at_checked(STATEMENT_LENGTH)?;
    let (mac, signature) = rest.split_at_checked(MAC_LENGTH)?;
    let (node, made_ms) = statement.split_at(STATEMENT_LENGTH / 2);
    let node = NodeId(u64::from_be_bytes(node.try_into().ok()?));
    let made_ms = u64::from_be_bytes(made_ms.try_into().ok()?);
    let member = state.members.get(&node).filter(|_| made_ms.abs_diff(now_ms) <= VALID_MS)?;
    let authority =
        parse_chain_pem(state.trust.authorities().get(&member.authority)?.certificate_pem.as_bytes()).ok()?;
    let knows_secret = secrets.keys(Purpose::MemberLogin).iter().any(|key| key.verify_mac(&[statement], mac));
    (knows_secret && is_signed_by(authority.first()?, statement, signature)).then_some(node)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use flotilla_model::{AdmitMember, Command, CreateCluster, Member, MemberRole};
    use flotilla_pki::{AuthorityParameters, ClusterSecret, KeyAlgorithm};

    use super::*;

    const NOW_MS: u64 = 1_000_000_000;

    fn authority() -> Authority {
        let common_name = "a CA".to_owned();
        let lifetime = Duration::from_secs(3600);
        Authority::generate(&AuthorityParameters { common_name, lifetime, algorithm: KeyAlgorithm::default() }).unwrap()
    }

    fn admit(state: &mut State, authority: &Authority, name: &str) {
        let authority = flotilla_model::Authority {
            fingerprint: authority.fingerprint().to_string(),
            certificate_pem: authority.certificate_pem(),
            node: None,
            added_ms: 1,
        };
        let command = Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: name.to_owned(),
            role: MemberRole::Full,
            mesh_address: format!("{name}:44431"),
            admin_url: format!("https://{name}:8444"),
            transfer_url: format!("https://{name}:8443"),
            authority,
            zone: None,
            now_ms: 1,
        }));
        state.apply(&command).unwrap();
    }

    #[test]
    fn member_login_requires_the_ca_key_and_the_cluster_secret() {
        let own = authority();
        let secret = ClusterSecret::generate().unwrap();
        let mut state = State::default();
        state
            .apply(&Command::Members(CreateCluster {
                id: 7,
                name: "test".to_owned(),
                parameters: Vec::new(),
                now_ms: 1,
            }))
            .unwrap();
        admit(&mut state, &own, "node-1");
        let node: Option<NodeId> = state.members.values().map(|member: &Member| member.id).next();
        let node = node.unwrap();
        let login = |authority: &Authority, secret: &ClusterSecret, node| {
            let key = secret.derive(Purpose::MemberLogin);
            let signer = Signer { authority: authority.clone(), key };
            MemberLogin::with(node, Box::new(move || Some(signer))).to_text(NOW_MS).unwrap()
        };
        let secrets = SecretSet::new(secret.clone());
        let let_in = |text: &str, now_ms| member_of(text, &state, &secrets, now_ms);
        let text = login(&own, &secret, node);
        assert_eq!(let_in(&text, NOW_MS), Some(node));
        assert_eq!((let_in(&text, NOW_MS + VALID_MS), let_in(&text, NOW_MS + VALID_MS + 1)), (Some(node), None));
        assert_eq!(let_in(&text, NOW_MS - VALID_MS - 1), None, "from a time to come");
        assert_eq!(let_in(&login(&authority(), &secret, node), NOW_MS), None, "another CA");
        assert_eq!(let_in(&login(&own, &ClusterSecret::generate().unwrap(), node), NOW_MS), None, "another secret");
        assert_eq!(let_in(&login(&own, &secret, NodeId(9)), NOW_MS), None, "no member");
        for damaged in [&text[..text.len() - 4], &text[PREFIX.len()..], PREFIX, ""] {
            assert_eq!(let_in(damaged, NOW_MS), None, "{damaged:?}");
        }
    }
}
