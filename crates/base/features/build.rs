//! Cargo ignores `[build-dependencies]` in a package without a build script.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
