//! People of the company's own directory, as partners and administrators: LDAP and Active Directory.
//!
//! Every node asks the directory itself. A login searches the person with the account of the integration, then binds as that person.
//! What the directory says (groups, SSH keys, whether the person may log in) becomes rows of the state, so that sessions and keys are
//! judged without it.
//!
//! | file | subject |
//! |---|---|
//! | `connection` | one connection: TLS, bind, search |
//! | `person` | entries of a directory as people |
//! | `groups` | the groups of a person |
//! | `local_name` | names that are not valid here |
//! | `directory` | a directory with its servers: finds people and checks passwords |
//! | `admission` | people become accounts and administrators |
//! | `directories` | all directories of the cluster: logins, and a limit for wrong passwords |
//! | `health` | whether each directory answers |

mod admission;
mod connection;
mod directories;
mod directory;
mod groups;
mod health;
mod local_name;
mod person;

pub use admission::{AdmissionError, Refusal, Side, Source};
pub use directories::{Answer, Directories, REFUSALS_MAX, secret_context};
pub use directory::{Check, Directory, DirectoryError};
pub use health::{Health, HealthOfAll};
pub use local_name::local_name;
pub use person::Person;
