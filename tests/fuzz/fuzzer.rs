//! One libFuzzer program for all targets. `cargo xtask fuzz` builds and starts it.
//!
//! `FUZZ_TARGET` names the target. With `FUZZ_SEEDS=FOLDER`, the program writes the seeds of all targets, prints their names and exits.
#![no_main]

use std::path::Path;
use std::sync::LazyLock;

use flotilla_fuzz::{FuzzTarget, TARGETS};

static TARGET: LazyLock<&FuzzTarget> = LazyLock::new(|| {
    let name = std::env::var("FUZZ_TARGET").unwrap_or_default();
    TARGETS.iter().find(|target| target.name == name).expect("FUZZ_TARGET names a target")
});

#[expect(clippy::disallowed_methods, clippy::print_stdout, reason = "`main` belongs to libFuzzer")]
fn write_seeds_if_asked() {
    let Some(corpus) = std::env::var_os("FUZZ_SEEDS") else { return };
    for target in TARGETS {
        let folder = Path::new(&corpus).join(target.name);
        std::fs::create_dir_all(&folder).expect("the corpus can be written");
        let regressions = target.regressions().into_iter().map(|(_, input)| input);
        for (number, seed) in (target.seeds)().into_iter().chain(regressions).enumerate() {
            std::fs::write(folder.join(format!("seed-{number}")), seed).expect("the corpus can be written");
        }
        println!("{}", target.name);
    }
    std::process::exit(0);
}

libfuzzer_sys::fuzz_target!(init: write_seeds_if_asked(), |input: &[u8]| {
    (TARGET.check)(input);
});
