//! Tests of the converter: tables of cases, properties, and comparisons with the real `iconv` and `uconv`.
#![cfg(test)]

mod cases;
mod doubts;
mod japanese;
mod references;
mod streams;

use flotilla_text::{Conversion, convert};

fn between(from: &str, to: &str) -> Conversion {
    Conversion::between(from.parse().unwrap(), to.parse().unwrap())
}

/// Returns the result or the error's text.
fn converted(conversion: Conversion, mut input: &[u8]) -> Result<Vec<u8>, String> {
    let mut output = Vec::new();
    convert(&conversion, &mut input, &mut output).map_err(|error| error.to_string())?;
    Ok(output)
}
