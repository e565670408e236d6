//! `--watch`: repeats a command's output until Ctrl-C.
//!
//! On a terminal the output is redrawn in place. Elsewhere it is appended, one line per refresh with `--json`. Temporary failures, such as
//! a dead node or a lost quorum, are reported and retried. A refusal ends the command.

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::Result;
use flotilla_client::Client;
use jiff::Timestamp;
use ratatui::crossterm::terminal;
use serde::Serialize;
use tokio::time::MissedTickBehavior;

use crate::cli::WatchArguments;
use crate::exit::{UNAVAILABLE, code_of};
use crate::output::{Format, answer, print_while_read, printable, remark};
use crate::signals::Signals;

/// Moves the cursor to the top left and turns off line wrapping.
const BEGIN: &str = "\x1b[H\x1b[?7l";
const END_OF_LINE: &str = "\x1b[K\r\n";
/// Erases the rest of the previous frame and turns line wrapping back on.
const END: &str = "\x1b[J\x1b[?7h";
const CLEAR: &str = "\x1b[2J";

/// Prints the result of `ask`, once or repeatedly depending on `arguments`.
pub(crate) async fn show<T: Serialize>(
    arguments: &WatchArguments,
    format: Format,
    client: &Client,
    ask: impl AsyncFn() -> Result<T>,
    text: impl Fn(&T) -> String,
) -> Result<()> {
    let Some(seconds) = arguments.watch else { return answer(format, &ask().await?, text) };
    let mut signals = Signals::new()?;
    let mut clock = tokio::time::interval(Duration::from_secs(seconds));
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut picture = ScreenContents::new(format, seconds);
    loop {
        tokio::select! {
            () = signals.any() => return Ok(()),
            _ = clock.tick() => {}
        }
        let answered = tokio::select! {
            () = signals.any() => return Ok(()),
            answered = ask() => answered,
        };
        let goes_on = match answered {
            Ok(value) => picture.show(&value, &text, client.url())?,
            Err(error) if code_of(&error) == UNAVAILABLE => picture.say(&error)?,
            Err(error) => return Err(error),
        };
        if !goes_on {
            return Ok(());
        }
    }
}

/// The output that is currently on the screen.
struct ScreenContents {
    format: Format,
    seconds: u64,
    is_drawn: bool,
    /// The text of the last response; `answered_by` is the URL of the node that sent it.
    text: String,
    answered_by: Option<String>,
}

impl ScreenContents {
    fn new(format: Format, seconds: u64) -> Self {
        let is_drawn = format == Format::Text && std::io::stdout().is_terminal();
        Self { format, seconds, is_drawn, text: String::new(), answered_by: None }
    }

    /// Returns whether the output pipe is still open.
    fn show<T: Serialize>(&mut self, value: &T, text: impl Fn(&T) -> String, url: &str) -> Result<bool> {
        let before = self.answered_by.replace(url.to_owned());
        if let Some(before) = before.filter(|before| before != url && !self.is_drawn) {
            remark(&format!("{before} is not responding; using {url}"));
        }
        if self.format == Format::Json {
            return print_while_read(&format!("{}\n", serde_json::to_string(value)?));
        }
        let is_first = self.text.is_empty();
        self.text = printable(&text(value));
        if !self.is_drawn {
            return print_while_read(&format!("{}\n{}\n\n", now(), self.text.trim_end()));
        }
        self.draw(&format!("{}, {url}", now()), is_first)
    }

    fn say(&mut self, error: &anyhow::Error) -> Result<bool> {
        if !self.is_drawn {
            remark(&format!("{error:#}"));
            return Ok(true);
        }
        let error = printable(&format!("{error:#}"));
        self.draw(&format!("{}: {error}", now()), self.text.is_empty())
    }

    fn draw(&self, heading: &str, is_first: bool) -> Result<bool> {
        // If the size is unknown, do not truncate.
        let lines_max = terminal::size().map_or(usize::MAX, |(_, lines)| usize::from(lines));
        print_while_read(&drawn(heading, self.seconds, &self.text, lines_max, is_first))
    }
}

/// Renders one frame: a heading, and as much of the text as fits.
fn drawn(heading: &str, seconds: u64, text: &str, lines_max: usize, is_first: bool) -> String {
    let mut picture = String::from(if is_first { CLEAR } else { "" });
    picture.push_str(BEGIN);
    let heading = format!("every {seconds} s, Ctrl-C to quit; {heading}");
    let lines: Vec<&str> = [heading.as_str(), ""].into_iter().chain(text.lines()).collect();
    let shown = lines.len().min(lines_max);
    for (index, line) in lines[..shown].iter().enumerate() {
        picture.push_str(line);
        // A line break after the last line would scroll the terminal.
        picture.push_str(if index + 1 < shown { END_OF_LINE } else { "\x1b[K" });
    }
    if shown < lines_max {
        picture.push_str("\r\n");
    }
    picture.push_str(END);
    picture
}

fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_fits_the_terminal_and_erases_the_previous_one() {
        let picture = drawn("now", 2, "a\nb\nc", 4, false);
        assert!(picture.starts_with(BEGIN) && picture.ends_with(END), "{picture:?}");
        assert_eq!(picture.matches(END_OF_LINE).count(), 3, "{picture:?}");
        assert!(picture.contains("b\x1b[K") && !picture.contains('c'), "{picture:?}");
        assert!(drawn("now", 2, "a", 24, true).starts_with(CLEAR));
    }
}
