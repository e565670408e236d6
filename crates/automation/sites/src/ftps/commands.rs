//! The commands that an administrator has written for a site or a step.
//!
//! FTP cannot undo a `SITE` command, and z/OS applies its parameters to all later transfers. So a connection that has carried such
//! commands serves one transfer, and is then closed.

use super::control::FtpControl;
use super::reply::{FtpCommandLine, SiteReply};
use crate::error::{Result, SiteError, printable};
use crate::transfer_options::TransferOptions;

/// z/OS answers every `SITE` command with 200. Earlier lines of the reply name the ignored parameters.
const UNAPPLIED_PHRASES: [&str; 8] =
    ["ignored", "unrecognized", "invalid", "not valid", "not supported", "not allowed", "conflicting", "error"];

/// The line that shows that the server has not carried out all of the command.
fn objection(command: &str, reply: &SiteReply) -> Option<String> {
    let command = command.to_ascii_lowercase();
    let is_site = command.starts_with("site ");
    let is_expected = match reply.code {
        350 => command.starts_with("rnfr "),
        // The code means that the server has no use for the command.
        202 => !is_site,
        _ => reply.is_positive(),
    };
    if !is_expected {
        return Some(reply.texts().collect::<Vec<_>>().join(" "));
    }
    let has_phrase = |text: &str| UNAPPLIED_PHRASES.iter().any(|phrase| text.contains(phrase));
    // Servers repeat arguments, and their words must not count.
    let own_words: Vec<_> = command.split(' ').filter(|word| has_phrase(word)).collect();
    reply.texts().filter(|_| is_site).find(|line| {
        has_phrase(&own_words.iter().fold(line.to_ascii_lowercase(), |line, word| line.replace(word, " ")))
    })
}

impl FtpControl {
    /// A refusal is `NotOpened` if a repetition is harmless and may succeed, and `Invalid` otherwise.
    pub(super) async fn send_commands(&mut self, options: &TransferOptions) -> Result<()> {
        for (position, command) in options.commands.iter().enumerate() {
            self.is_retired = true;
            let (verb, argument) = command.split_once(' ').unwrap_or((command, ""));
            self.send(&[FtpCommandLine::new(verb, argument)?]).await?;
            let reply = self.final_reply().await?;
            if let Some(objection) = objection(command, &reply) {
                let why = format!("the server has not accepted {command:?}: {:?}", printable(&objection));
                return Err(match position {
                    0 if (400..500).contains(&reply.code) => SiteError::NotOpened(why),
                    0 => SiteError::Invalid(why),
                    _ => SiteError::Invalid(format!("{why}; a retry also repeats the commands before it")),
                });
            }
            for remark in reply.texts().take(reply.lines.len() - 1) {
                options.report.note_remark(remark);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_positive_reply_that_names_an_unapplied_parameter_is_a_refusal() {
        let accepted = "200 SITE command was accepted";
        for (command, lines, is_refused) in [
            ("SITE LRECL=80", vec![accepted], false),
            ("SITE LRECL=146", vec!["200-BLOCKSIZE being set to 6132", accepted], false),
            ("SITE LRCEL=80", vec!["200-Unrecognized parameter 'LRCEL=80' on SITE command.", accepted], true),
            (
                "site readtapef=z",
                vec!["200-READTAPEFormat Z is not supported - READTAPEFormat ignored", accepted],
                true,
            ),
            ("SITE CHMOD 640 errors.txt", vec!["200 Mode of errors.txt changed"], false),
            ("SITE LRECL=80", vec!["202 SITE not necessary; you may proceed"], true),
            ("SITE LRECL=80", vec!["500 Unknown command"], true),
            ("ALLO 100", vec!["202 No storage allocation necessary"], false),
            ("RNFR a", vec!["350 Ready"], false),
            ("DELE a", vec!["350 Ready"], true),
        ] {
            let code = lines[0][..3].parse().unwrap();
            let reply = SiteReply { code, lines: lines.iter().map(|line| line.as_bytes().to_vec()).collect() };
            assert_eq!(objection(command, &reply).is_some(), is_refused, "{command}: {lines:?}");
        }
    }
}
