//! Runs the program on a pseudo-terminal and reads its screen.

use std::io::{Read, Write};
use std::num::NonZeroU16;
use std::process::Child;
use std::sync::Arc;
use std::thread::JoinHandle;

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use parking_lot::Mutex;
use pty_process::Size;
use pty_process::blocking::{Command, Pty, open};
use rustix::termios::LocalModes;
use vt100::Parser;

use crate::common::{DEADLINE, binary};

pub(crate) struct Terminal {
    child: Child,
    pty: Arc<Pty>,
    parser: Arc<Mutex<Parser>>,
    reader: Option<JoinHandle<()>>,
}

fn lines(count: u16) -> NonZeroU16 {
    NonZeroU16::new(count).unwrap_or(NonZeroU16::MIN)
}

impl Terminal {
    pub(crate) fn start(arguments: &[&str], environment: &[(&str, &str)], columns: u16, rows: u16) -> Result<Self> {
        Self::spawn(Command::new(binary()).args(arguments).envs(environment.iter().copied()), columns, rows)
    }

    /// Runs the program as a job of a shell, like a typed command.
    pub(crate) fn typed(arguments: &[&str]) -> Result<Self> {
        Self::in_shell(r#"set -m; "$0" "$@"; exit"#, arguments)
    }

    /// Runs the program as a line of a script.
    pub(crate) fn scripted(arguments: &[&str]) -> Result<Self> {
        Self::in_shell(r#""$0" "$@"; exit"#, arguments)
    }

    fn in_shell(script: &str, arguments: &[&str]) -> Result<Self> {
        Self::spawn(Command::new("sh").args(["-c", script]).arg(binary()).args(arguments), 120, 40)
    }

    fn spawn(command: Command, columns: u16, rows: u16) -> Result<Self> {
        let (pty, pts) = open()?;
        pty.resize(Size::new(rows, columns))?;
        let child = command.env("TERM", "xterm-256color").spawn(pts)?;
        let pty = Arc::new(pty);
        let parser = Arc::new(Mutex::new(Parser::new(lines(rows), lines(columns), 0)));
        let reader = {
            let pty = Arc::clone(&pty);
            let parser = Arc::clone(&parser);
            std::thread::spawn(move || {
                let mut buffer = [0; 8192];
                // Reading from the terminal fails when the program exits.
                while let Ok(count @ 1..) = (&*pty).read(&mut buffer) {
                    parser.lock().process(&buffer[..count]);
                }
            })
        };
        Ok(Self { child, pty, parser, reader: Some(reader) })
    }

    pub(crate) fn text(&self) -> String {
        self.parser.lock().screen().contents()
    }

    pub(crate) fn press(&self, keys: &str) -> Result<()> {
        Ok((&*self.pty).write_all(keys.as_bytes())?)
    }

    pub(crate) fn resize(&self, columns: u16, rows: u16) -> Result<()> {
        self.parser.lock().screen_mut().set_size(lines(rows), lines(columns));
        Ok(self.pty.resize(Size::new(rows, columns))?)
    }

    /// Waits until the screen satisfies the predicate, and returns it.
    pub(crate) async fn shows(&self, what: &str, is_so: impl Fn(&str) -> bool) -> Result<String> {
        let seen = wait_until(what, DEADLINE, async || {
            let text = self.text();
            Ok(is_so(&text).then_some(text))
        });
        seen.await.with_context(|| format!("the screen:\n{}", self.text()))
    }

    /// Whether typed input is echoed.
    pub(crate) fn echoes(&self) -> Result<bool> {
        Ok(rustix::termios::tcgetattr(&*self.pty)?.local_modes.contains(LocalModes::ECHO))
    }

    /// Waits for the exit code. The program's last output is on the screen by then.
    pub(crate) async fn ended(&mut self) -> Result<Option<i32>> {
        let status = wait_until("the program exits", DEADLINE, async || Ok(self.child.try_wait()?)).await?;
        if let Some(reader) = self.reader.take() {
            reader.join().map_err(|_| anyhow::anyhow!("the reader of the terminal has panicked"))?;
        }
        Ok(status.code())
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
