//! Prints a reference page of the REST API: `openapi`, `problems` or `account-settings`. Called by `cargo xtask docs`.
#![expect(clippy::print_stdout, reason = "that is what it is for")]

use std::process::ExitCode;

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some("openapi") => print!("{}", flotilla_rest::openapi_json()),
        Some("problems") => print!("{}", flotilla_rest::problems_page()),
        Some("account-settings") => print!("{}", flotilla_api::account_settings::reference_page()),
        _ => return ExitCode::FAILURE,
    }
    ExitCode::SUCCESS
}
