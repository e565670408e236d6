//! Re-executes this program in the same process, with the same arguments.

use std::env;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Returns only on failure. On success, this process's files and locks are released.
pub(crate) fn again(change: impl FnOnce(&mut Command)) -> io::Error {
    let program = match env::current_exe() {
        Ok(program) => program,
        Err(error) => return error,
    };
    let mut arguments = env::args_os();
    let mut command = Command::new(program);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    command.args(arguments);
    change(&mut command);
    command.exec()
}
