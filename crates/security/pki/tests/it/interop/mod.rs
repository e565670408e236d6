//! Exchanges files with OpenSSL and Java's keytool in both directions, and reads files from NSS and Bouncy Castle. The tests run the real
//! programs. If one is missing, the test fails and names its package.
//!
//! | file | subject |
//! |---|---|
//! | `openssl`, `keytool`, `programs` | other programs |
//! | `forms`, `ber`, `requests` | their files |

mod ber;
mod forms;
mod keytool;
mod openssl;
mod programs;
mod requests;
