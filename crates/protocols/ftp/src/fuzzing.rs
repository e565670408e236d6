//! Entry points for the fuzz targets in `tests/fuzz`: the server's private parsers, with plain arguments and results.

use tokio::io::{AsyncRead, AsyncWrite};

use crate::command::{Command, read_time, show_time};
use crate::control::{Control, Reply};
use crate::list_argument::ListArgument;
use crate::pattern::Pattern;

/// A command, with each possible interpretation of its argument.
#[derive(Debug, PartialEq, Eq)]
pub struct FuzzedCommand {
    pub verb: String,
    pub argument: Vec<u8>,
    /// The argument as the path of a listing.
    pub listed: Vec<u8>,
    /// The argument's first word parsed as a time, in the server's display format.
    pub time: Option<String>,
}

/// Reads the commands of a control connection, and quotes each one in a reply. For tests.
pub async fn read_commands(stream: impl AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static) -> Vec<FuzzedCommand> {
    let mut control = Control::new(Box::new(stream));
    let mut commands = Vec::new();
    while let Ok(Some(line)) = control.line().await {
        let command = Command::parse(&line);
        let text = command.text();
        if control.reply(&Reply::new(500, format!("{} {text}", command.verb))).await.is_err() {
            break;
        }
        let time = text.split(' ').next().and_then(read_time).map(show_time);
        let argument = ListArgument::parse(std::str::from_utf8(&command.argument).unwrap_or_default());
        if let Ok(Some(pattern)) = Pattern::parse(argument.folder_and_name().1, argument.shows_all) {
            std::hint::black_box(pattern.matches(&command.verb));
        }
        let listed = argument.path.as_bytes().to_vec();
        commands.push(FuzzedCommand { verb: command.verb, argument: command.argument, listed, time });
    }
    commands
}
