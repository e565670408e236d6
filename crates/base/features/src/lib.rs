//! This crate has no code. Its manifest makes `cargo run`, `cargo xtask` and the tests choose the same features.
//!
//! Cargo compiles a library again, with everything that depends on it, for each different set of features.
//! `cargo xtask test` fails if that happens, and names the library. Add its missing features to the manifest.
