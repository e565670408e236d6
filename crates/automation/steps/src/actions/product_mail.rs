//! Sends the cluster's own mail. The secret of a link or a code is drawn here, and exists only in memory and in the mail.

use flotilla_clock::now_ms;
use flotilla_config::parameters::Parameters;
use flotilla_languages::Language;
use flotilla_model::{
    Command, Grant, GrantId, GrantMailNote, GrantPurpose, MailTopic, NoteGrantMail, ProductMail, State, grants,
};
use flotilla_sessions::{draw_link_secret, draw_mailed_code, guest_link, link_secret_hash, mailed_code_hash};

use super::{Report, StepFailure, StepRun};

/// A server's answer is searched for pieces of a secret with at least this many characters.
const PIECE_MIN: usize = 6;

/// The texts of the mails about one grant. Each is a subject and a body.
struct GrantTexts<'a> {
    grant: &'a Grant,
    language: Language,
    company: String,
    /// The display name of the grant's account.
    partner: Option<&'a str>,
    contact: Option<String>,
    public_url: &'a str,
}

impl<'a> GrantTexts<'a> {
    fn new(state: &'a State, id: GrantId) -> Option<Self> {
        let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
        let grant = state.grants.get(&id)?;
        let language = Language::find(&grant.language).or_else(|| Language::find(&parameters.partner_language()));
        Some(Self {
            grant,
            language: language.unwrap_or_else(Language::english),
            company: parameters.company_name().unwrap_or_else(|| state.cluster().name.clone()),
            partner: state.settings_of(&grant.account).display_name(),
            contact: parameters.partner_contact(),
            public_url: grants::public_url(state)?,
        })
    }

    /// Fills the texts `guest-mail.NAME-subject` and `guest-mail.NAME-body`.
    fn filled(&self, name: &str, value: &str) -> (String, String) {
        let language = self.language;
        let login = self.grant.purpose.login().unwrap_or(&self.grant.account);
        let sender = match self.grant.link().and_then(|link| link.login()) {
            Some(login) => {
                let login = self.partner.map_or_else(|| login.to_string(), |partner| format!("{partner} ({login})"));
                language.text("guest-mail.sender").with("login", login).with("company", &self.company).to_string()
            }
            None => self.company.clone(),
        };
        let text = |part: &str| {
            let text = language
                .text(&format!("guest-mail.{name}-{part}"))
                .with("company", &self.company)
                .with("sender", &sender);
            text.with("login", login).with("value", value).with("time", language.time(self.grant.expires_ms))
        };
        let questions =
            self.contact.as_ref().map(|contact| format!("\n{} {contact}\n", language.text("frame.questions")));
        (text("subject").to_string(), format!("{}{}", text("body"), questions.unwrap_or_default()))
    }

    fn of_invitation(&self, link: &str) -> (String, String) {
        let (subject, body) = self.filled("invitation", link);
        let Some(partner) = self.partner else { return (subject, body) };
        let subject = self.language.text("guest-mail.named-invitation-subject");
        (subject.with("partner", partner).with("company", &self.company).to_string(), body)
    }

    fn of_link(&self, secret: &str) -> (String, String) {
        let link = guest_link(self.public_url, secret);
        match &self.grant.purpose {
            GrantPurpose::Invitation(_) => self.of_invitation(&link),
            GrantPurpose::Reset { .. } => self.filled("reset", &link),
            GrantPurpose::Link(own) if own.request().is_some() => self.filled("request", &link),
            GrantPurpose::Link(_) => self.filled("link", &link),
        }
    }

    fn of_use(&self) -> (String, String) {
        let name = if self.grant.invitation().is_some() { "accepted" } else { "changed" };
        self.filled(name, &format!("{}/web/", self.public_url))
    }
}

/// A filter may quote the link in its refusal, which then becomes the reason of a failed event.
fn without_secret(message: &str, secret: &str) -> String {
    let hidden = |piece: &str| {
        let word = piece.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let lower = word.to_ascii_lowercase();
        let is_secret =
            !secret.is_empty() && word.len() >= PIECE_MIN && (secret.contains(&lower) || lower.contains(secret));
        if is_secret { piece.replacen(word, "…", 1) } else { piece.to_owned() }
    };
    message.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()).map(hidden).collect()
}

impl StepRun<'_> {
    pub(super) async fn send_product_mail(&self) -> Report {
        let data = self.work.event.data().ok_or_else(|| StepFailure::permanent("the event has no mail"))?;
        let ProductMail { to, topic } =
            serde_json::from_slice(&self.steps.data(data).await?).map_err(StepFailure::permanent)?;
        let state = self.state();
        let unset = || StepFailure::retryable("the parameter Mail.server names no mail integration");
        let mailer = self
            .steps
            .services
            .mailer(grants::mail_server(&state).ok_or_else(unset)?)
            .map_err(StepFailure::permanent)?;
        let Some(((subject, body), secret)) = self.compose(&state, &topic).await? else {
            return Ok(format!("sent no mail to {to}: its link or code is no longer valid"));
        };
        // Mail programs drop a second mail with the same id, and each attempt has another secret.
        let attempt = if secret.is_empty() { 0 } else { self.work.lease.attempt };
        let id = format!("{}-{attempt}", self.steps.idempotency_key(&self.work.event, self.index));
        mailer.send(&to, &subject, &body, &id).await.map_err(|error| StepFailure::Failed {
            message: without_secret(&error.to_string(), &secret),
            retryable: error.is_retryable(),
        })?;
        if let MailTopic::Link(grant) = topic {
            self.note_grant_mail(grant, GrantMailNote::Sent).await?;
        }
        Ok(format!("sent a mail to {to}"))
    }

    /// The subject and the body, and the secret in them, if any. `None` if the mail has become pointless.
    async fn compose(
        &self,
        state: &State,
        topic: &MailTopic,
    ) -> Result<Option<((String, String), String)>, StepFailure> {
        let id = match topic {
            MailTopic::Credentials(notice) => {
                return Ok(Some((super::credential_mail::compose(state, notice), String::new())));
            }
            MailTopic::Text { subject, body } => return Ok(Some(((subject.clone(), body.clone()), String::new()))),
            MailTopic::Link(grant) | MailTopic::Code { grant, .. } | MailTopic::Used(grant) => *grant,
        };
        grants::check_available(state).map_err(StepFailure::retryable)?;
        let Some(texts) = GrantTexts::new(state, id) else { return Ok(None) };
        let (mail, note, secret) = match topic {
            MailTopic::Link(_) => {
                let secret = draw_link_secret().map_err(StepFailure::retryable)?;
                let hash =
                    link_secret_hash(&secret).ok_or_else(|| StepFailure::internal("a new secret cannot be read"))?;
                (texts.of_link(&secret), GrantMailNote::Secret(hash), secret)
            }
            MailTopic::Code { number, .. } => {
                let code = draw_mailed_code().map_err(StepFailure::retryable)?;
                let hash = mailed_code_hash(&self.steps.secrets.current(), id, &code);
                (texts.filled("code", &code), GrantMailNote::Code { number: *number, hash }, code)
            }
            MailTopic::Text { .. } | MailTopic::Credentials(_) | MailTopic::Used(_) => {
                return Ok(Some((texts.of_use(), String::new())));
            }
        };
        Ok(self.note_grant_mail(id, note).await?.then_some((mail, secret)))
    }

    /// Returns whether the grant is still open.
    async fn note_grant_mail(&self, id: GrantId, note: GrantMailNote) -> Result<bool, StepFailure> {
        let command = Command::Grants(NoteGrantMail { id, note, now_ms: now_ms() });
        match self.propose_together(&[command]).await?.pop() {
            Some(Ok(())) => Ok(true),
            Some(Err(rejection)) if rejection.is_temporary() => Err(StepFailure::retryable(rejection)),
            _ => Ok(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_13_a_refusal_that_quotes_the_link_leaves_no_secret_in_a_dead_letter() {
        let secret = "0123456789abcdef0123456789abcdef01234567";
        for quoted in [secret, &secret[..17], &secret.to_uppercase(), &format!("23{secret}")] {
            let message = without_secret(&format!("550 https://files.example/guest/#{quoted}, blocked"), secret);
            assert_eq!(message, "550 https://files.example/guest/#…, blocked");
        }
        assert_eq!(without_secret("554 mailbox unknown", ""), "554 mailbox unknown");
    }
}
