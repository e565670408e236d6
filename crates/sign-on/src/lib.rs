//! Single sign-on: administrators and partners log in with their browser at an OpenID provider (OpenID Connect, code flow with PKCE).
//!
//! What a login needs to remember on its way travels in a sealed cookie, so that any node finishes what another one has begun. The provider
//! says who somebody is and in which groups; as with a directory, that becomes a row of the state.
//!
//! | file | subject |
//! |---|---|
//! | `provider` | a provider: its addresses and keys, codes for tokens |
//! | `token` | signed tokens (JWT), checked with `ring` |
//! | `claims` | the person whom the claims describe |
//! | `journey` | the cookie of a login on its way |
//! | `logout_hint` | the ID token, kept for the logout |
//! | `sign_ons` | all providers of the cluster: logins, and logouts that a provider reports |

mod claims;
mod journey;
mod logout_hint;
mod provider;
mod sign_ons;
mod token;

pub use flotilla_directory::Side;
pub use journey::COOKIE_NAME;
pub use provider::ProviderError;
pub use sign_ons::{Arrival, Departure, KIND, SignOnError, SignOns};
