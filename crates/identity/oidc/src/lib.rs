//! Single sign-on: administrators and partners log in with their browser through an OpenID provider (OpenID Connect, code flow with PKCE).
//!
//! The state of a login in progress travels in a sealed cookie, so any node can finish a login that another node started. The provider
//! supplies the person's identity and groups, which are stored as a row in the state, as for a directory.
//!
//! | file | subject |
//! |---|---|
//! | `provider` | one provider: its endpoints and keys, and the exchange of codes for tokens |
//! | `token` | signed tokens (JWT), verified with `ring` |
//! | `claims` | the person whom the claims describe |
//! | `login_cookie` | the cookie for a login in progress |
//! | `logout_hint` | the ID token, kept for the logout |
//! | `sign_ons` | all providers of the cluster: logins, and logouts that a provider reports |

mod claims;
mod login_cookie;
mod logout_hint;
mod provider;
mod sign_ons;
mod token;

pub use flotilla_ldap::Side;
pub use login_cookie::COOKIE_NAME;
pub use provider::ProviderError;
pub use sign_ons::{Arrival, Departure, KIND, SignOnError, SignOns};
