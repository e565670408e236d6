//! A quick fuzzing run: each target's seeds, the inputs that once failed, and a fixed series of mutations.

use std::panic::catch_unwind;
use std::path::Path;

use flotilla_fuzz::{FuzzTarget, Mutator, REGRESSIONS, TARGETS};

/// The targets, or the one that `FUZZ_TARGET` names.
fn targets() -> Vec<&'static FuzzTarget> {
    let name = std::env::var("FUZZ_TARGET").ok();
    let chosen: Vec<_> = TARGETS.iter().filter(|target| name.as_ref().is_none_or(|name| name == target.name)).collect();
    assert!(!chosen.is_empty(), "there is no target {name:?}");
    chosen
}

/// Returns whether the parser accepted the input. On failure, the error explains how to reproduce it.
fn run(target: &FuzzTarget, input: &[u8]) -> Result<bool, String> {
    catch_unwind(|| (target.check)(input)).map_err(|_| {
        let name = target.name;
        let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("fuzz-{name}-{:08x}", crc32fast::hash(input)));
        std::fs::write(&file, input).expect("the input can be saved");
        format!(
            "{name} failed; repeat it with: FUZZ_TARGET={name} cargo xtask test -p flotilla-fuzz\n\
             the input is {}; keep it in {REGRESSIONS}/{name}/",
            file.display()
        )
    })
}

fn check_each(check: impl Fn(&FuzzTarget) -> Result<(), String>) {
    let failures: Vec<_> = targets().into_iter().filter_map(|target| check(target).err()).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// A seed that the parser rejects would leave the code after that check untested.
#[test]
fn seeds_are_accepted() {
    check_each(|target| {
        for (number, seed) in (target.seeds)().iter().enumerate() {
            if !run(target, seed)? {
                return Err(format!("{} refuses its seed {number}", target.name));
            }
        }
        Ok(())
    });
}

#[test]
fn regression_inputs_pass() {
    for folder in std::fs::read_dir(REGRESSIONS).unwrap() {
        let name = folder.unwrap().file_name();
        assert!(TARGETS.iter().any(|target| name == target.name), "no target reads the inputs in {name:?}");
    }
    check_each(|target| {
        target.regressions().iter().try_for_each(|(file, input)| match run(target, input) {
            Ok(_) => Ok(()),
            Err(failure) => Err(format!("{}: {failure}", file.display())),
        })
    });
}

#[test]
fn mutated_seeds_pass() {
    check_each(|target| {
        let mut mutator = Mutator::new((target.seeds)());
        let mut accepted = 0;
        for _ in 0..target.rounds {
            accepted += u32::from(run(target, &mutator.next_input())?);
        }
        println!("{}: {accepted} of {} inputs were accepted", target.name, target.rounds);
        if accepted == 0 || accepted == target.rounds {
            return Err(format!("{}: the mutations must be accepted in part and refused in part", target.name));
        }
        Ok(())
    });
}
