//! The commands of a page of the manual, and the comparison of their output with the output that the page shows.
//!
//! A command follows `$ ` in a `console` block. In the output below it, `…` matches any text.

use std::path::Path;

use anyhow::{Context, Result};

const FENCE: &str = "```";
/// The languages of blocks that hold no commands.
const DATA_BLOCKS: [&str; 3] = ["json", "text", "toml"];

/// A command from a page, and its documented output.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Example {
    pub(super) command: String,
    pub(super) output: String,
}

impl Example {
    /// A command that is meant to fail ends with a comment such as `# exit code 1`.
    pub(super) fn exit_code(&self) -> &str {
        self.command.rsplit_once("# exit code ").map_or("0", |(_, code)| code)
    }
}

/// `path` begins at the top of the repository.
pub(crate) fn read(path: &str) -> Result<String> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    std::fs::read_to_string(file).with_context(|| format!("cannot read {path}"))
}

pub(super) fn examples(page: &str) -> Vec<Example> {
    let mut examples = Vec::new();
    for block in page.split(FENCE).skip(1).step_by(2).filter_map(|block| block.strip_prefix("console")) {
        for text in block.split("\n$ ").skip(1) {
            let lines: Vec<&str> = text.lines().collect();
            let continued = lines.iter().take_while(|line| line.ends_with('\\')).count();
            let command_lines = if text.contains("<<'END'") { lines.len() } else { continued + 1 };
            let (command, output) = lines.split_at(command_lines);
            examples.push(Example { command: command.join("\n"), output: output.join("\n") });
        }
    }
    examples
}

/// The first line of each block that may hold commands, although [`examples`] finds none in it.
pub(super) fn blocks_not_run(page: &str) -> Vec<&str> {
    let mut found = Vec::new();
    for (number, part) in page.split(FENCE).enumerate() {
        if number.is_multiple_of(2) {
            found.extend(part.split("\n\n    ").skip(1).filter_map(|block| block.lines().next()));
        } else if let Some((language, block)) = part.split_once('\n') {
            let is_run = language == "console" && block.starts_with("$ ");
            found.extend(block.lines().next().filter(|_| !is_run && !DATA_BLOCKS.contains(&language)));
        }
    }
    found
}

/// How closely the printed output must follow a page.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    /// The page shows all output. Its numbers depend on the timing of three nodes.
    Tutorial,
    /// The page may show no output for a command. Its counts and ids are exact.
    HowTo,
}

impl Comparison {
    pub(super) fn agrees(self, shown: &str, printed: &str) -> bool {
        let printed = self.shape(printed);
        let pieces: Vec<_> = shown.split('…').map(|piece| self.shape(piece)).collect();
        let [first, middle @ .., last] = pieces.as_slice() else {
            return pieces == [printed] || (self == Self::HowTo && shown.trim().is_empty());
        };
        let after = |rest: usize, piece: &String| Some(rest + printed[rest..].find(piece.as_str())? + piece.len());
        printed.starts_with(first.as_str())
            && middle.iter().try_fold(first.len(), after).is_some_and(|rest| printed[rest..].ends_with(last.as_str()))
    }

    /// Reduces output to what all runs have in common: words with digits become `#`, and table widths are ignored.
    fn shape(self, output: &str) -> String {
        let mut lines = Vec::new();
        for line in output.lines().filter(|line| !line.trim().is_empty()) {
            let words: Vec<_> = line.split([' ', '"', '=', '/']).filter_map(|word| self.word_shape(word)).collect();
            lines.push(words.join(" "));
        }
        lines.join("\n")
    }

    fn word_shape(self, word: &str) -> Option<String> {
        let shape = match word {
            // A round trip is `0.62 ms`, or `-` if it is unknown.
            "" | "ms" => return None,
            "-" => "#",
            // A busy machine may elect a different primary from the one in the tutorial.
            "primary" | "secondary" => "voter",
            _ if word.starts_with(['─', '═']) => "─",
            // The brackets keep `0` from matching the end of `10`.
            _ if self == Self::HowTo && word.len() <= 3 && word.parse::<u16>().is_ok() => {
                return Some(format!("[{word}]"));
            }
            _ if word.bytes().any(|byte| byte.is_ascii_digit()) => "#",
            _ => word,
        };
        Some(shape.to_owned())
    }
}

#[test]
fn only_numbers_may_differ_from_the_tutorial_output() {
    let agrees = |shown, printed| Comparison::Tutorial.agrees(shown, printed);
    assert!(agrees("───\n 1   primary   0.62 ms\n", "─────\n 2  secondary  -  \n\n"));
    assert!(agrees("node=1 reason=…", "node=3 reason=\"its process is gone\""));
    assert!(!agrees("1 primary", "1 learner"));
    assert!(!agrees("1 primary\n───\n2 secondary", "1 primary\n2 secondary"));
    assert!(!agrees("", "a warning"));
}

#[test]
fn a_how_to_may_omit_output_but_its_counts_are_exact() {
    let agrees = |shown, printed| Comparison::HowTo.agrees(shown, printed);
    assert!(agrees("", "saved"));
    assert!(agrees("…alice…0 failed…", "events of alice at 10:42: 0 failed, 2 ready"));
    assert!(!agrees("…0 failed…", "10 failed"));
    assert!(!agrees("…bob…alice…", "alice bob"));
    assert!(!agrees("saved…saved", "saved"));
}

#[test]
fn commands_outside_console_blocks_are_noticed() {
    let page =
        "a\n\n    indented\n\n```sh\nfenced\n```\n```toml\nb = 1\n```\n```console\n$ false # exit code 1\nno\n```\n";
    assert_eq!(blocks_not_run(page), ["indented", "fenced"]);
    let found = examples(page);
    assert_eq!(found, [Example { command: "false # exit code 1".to_owned(), output: "no".to_owned() }]);
    assert_eq!(found[0].exit_code(), "1");
}
