//! Stores the file of a message. The bytes stream to their holders while they are unverified, and one command then records the name, the
//! Message-ID and the receipt.
//!
//! Until the message is verified, nothing that depends on its contents affects the answer. A file that cannot be stored is therefore
//! still read and verified, and only then refused.

use actix_web::HttpResponse;
use bytes::Bytes;
use flotilla_as2::{Cause, Heading, Verdict};
use flotilla_file_space::connected::ConnectedLogin;
use flotilla_file_space::storage::{self, As2Addition, IncomingFile, NewFile};
use flotilla_file_space::{BoxError, Caller, LoginAttempt, Operation, Permit, Problem, add, codes, spelled};
use flotilla_model::{As2Arrival, As2Receipt, FilePath, PutCondition, Sha256, TemporaryNames, files};
use futures::Stream;

use super::admission::busy;
use super::link::As2Relationship;
use super::opening::{Ending, Opening, unverified};
use crate::context::{Context, now_ms};
use crate::files::new_file;
use crate::request::head::RequestHead;

pub(super) struct IncomingMessage<'a> {
    pub(super) context: &'a Context,
    pub(super) head: RequestHead<'a>,
    pub(super) relationship: As2Relationship,
    pub(super) caller: Caller,
    pub(super) heading: Heading,
    pub(super) started_ms: u64,
}

/// The place of a file that may be stored.
struct Placement {
    permit: Permit,
    /// The path before any numbering. The log numbers it again, because another message may take the permit's name first.
    wanted: FilePath,
    file: NewFile,
}

fn changed_meanwhile() -> Problem {
    busy("another request with this Message-ID was processed at the same time")
}

/// AS2 cannot rename, so a file with a temporary name would have a positive receipt and never start its route.
fn final_name(name: &str, temporary: TemporaryNames<'_>) -> String {
    let candidates = [name.to_owned(), format!("{name}.as2"), format!("as2-{name}"), format!("as2-{name}.as2")];
    candidates.into_iter().find(|candidate| !temporary.contain(candidate)).unwrap_or_else(|| name.to_owned())
}

/// The opener gets only the certificates that are valid now, and calls all others unknown.
fn explained(cause: &Cause, outdated_serials: &[String]) -> String {
    if !matches!(cause, Cause::UnknownSigner(_)) || outdated_serials.is_empty() {
        return cause.to_string();
    }
    let serials = outdated_serials.join(", ");
    format!(
        "{cause}; stored but revoked or outside its period of validity: serial {serials}, see 'flotilla as2 show' and accept_expired"
    )
}

impl IncomingMessage<'_> {
    pub(super) fn path_of(&self, file_name: &str) -> Result<FilePath, Problem> {
        let state = self.context.state();
        let name = final_name(file_name, files::temporary_names(&state));
        let path = FilePath::parse(&name).and_then(|name| name.inside(&self.relationship.folder));
        let path = path.and_then(|path| FilePath::parse(&spelled(&state, &self.caller.account, path.as_str())));
        path.map_err(|error| Problem::new(&codes::BAD_PATH, error))
    }

    pub(super) async fn receive<S>(
        &self,
        mut opening: Opening<S>,
        mut attempt: LoginAttempt<'_>,
    ) -> Result<HttpResponse, Problem>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Unpin,
    {
        // The signature comes at the end of the message, when most senders are about to disconnect.
        self.head.list_as(ConnectedLogin::of(&self.caller));
        let file_name = opening.file_name().await;
        let mut sha256 = None;
        let stored = match &file_name {
            Some(name) => self.store(name, &mut opening, &mut sha256).await,
            None => Err(unverified()),
        };
        let verdict = match opening.end().await {
            Ending::Verified(verdict) => verdict,
            Ending::Failed(failure) => {
                drop(attempt);
                let cause = explained(&failure.cause, &self.relationship.outdated_serials);
                self.record_refusal(file_name.as_deref(), &cause);
                return self.refuse(failure.answer, Problem::new(&codes::AS2_REFUSED, failure.answer)).await;
            }
            Ending::Interrupted(problem) => {
                self.record_refusal(file_name.as_deref(), problem.detail());
                return Err(problem);
            }
        };
        attempt.is_wrong = false;
        drop(attempt);
        if verdict.signature.is_some() {
            self.head.note_login();
            self.context.activity.logged_in(&self.caller.account, self.caller.client, None, self.head.program(None));
        }
        match stored {
            Ok(receipt) => {
                add(&self.context.metrics.as2_stored, 1);
                // The command has queued an asynchronous receipt.
                self.respond(receipt.map(|receipt| receipt.document).filter(|_| self.receipt_url().is_none())).await
            }
            Err(problem) => self.answer_unstored(&verdict, sha256, problem).await,
        }
    }

    /// Sets `sha256` if the whole file was hashed, even if it is not stored.
    async fn store<S>(
        &self,
        file_name: &str,
        opening: &mut Opening<S>,
        sha256: &mut Option<Sha256>,
    ) -> Result<Option<As2Receipt>, Problem>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Unpin,
    {
        let Placement { permit, wanted, file } = match self.place(file_name).await {
            Ok(placement) => placement,
            Err(problem) => {
                *sha256 = opening.sha256_of_file().await;
                return Err(problem);
            }
        };
        let condition = if self.relationship.replaces_files { PutCondition::Any } else { PutCondition::MustNotExist };
        let mut incoming = IncomingFile::new(&permit, &self.head.sender(), condition, self.started_ms, None)?;
        // The permit would keep its state alive for as long as the sender takes.
        drop(permit);
        let storing = async {
            let mut stored = storage::receive(&file, &mut incoming, opening.file()).await?;
            *sha256 = Some(stored.sha256);
            let verdict = opening.verdict().ok_or_else(unverified)?;
            let receipt = self.positive_receipt(&verdict.mic, now_ms()).await?;
            let arrival = As2Arrival {
                partner: self.relationship.name.clone(),
                message_id: self.heading.message_id.to_string(),
                protection: protection(verdict),
                receipt: receipt.clone(),
            };
            incoming.as2 = Some(As2Addition { wanted, arrival, receipt_url: self.receipt_url().map(str::to_owned) });
            storage::appear(&mut incoming, &mut stored).await?;
            Ok::<_, Problem>(receipt)
        };
        let result = storing.await;
        incoming.span.end_with(&result);
        result
    }

    /// Authorises the file. Fails for a known Message-ID, so that a repetition is not written at all.
    async fn place(&self, file_name: &str) -> Result<Placement, Problem> {
        let wanted = self.path_of(file_name)?;
        let path = if self.relationship.replaces_files {
            wanted.clone()
        } else {
            files::free_name(&self.context.state(), &self.caller.account, &wanted)?
        };
        let permit = self.caller.permit(Operation::Write { path, length: 0 }).await?;
        if permit.state().as2.message(&self.relationship.name, self.heading.message_id.as_str()).is_some() {
            return Err(changed_meanwhile());
        }
        Ok(Placement { file: new_file(&permit, None)?, permit, wanted })
    }

    /// Answers a verified message that this request has not stored. The message may be a repetition, or its command may have taken effect
    /// after all, so only the latest state can justify a negative receipt.
    async fn answer_unstored(
        &self,
        verdict: &Verdict,
        sha256: Option<Sha256>,
        problem: Problem,
    ) -> Result<HttpResponse, Problem> {
        let partner = &self.relationship.name;
        let message_id = self.heading.message_id.as_str();
        let record = |problem: &Problem| self.record_refusal(Some(&verdict.file_name), problem.detail());
        let mut state = self.context.state();
        if state.as2.message(partner, message_id).is_none() {
            state = self.context.latest_or_refuse().await.inspect_err(record)?;
        }
        let problem = match (state.as2.message(partner, message_id), sha256) {
            (Some((transfer, earlier)), Some(sha256)) if earlier.sha256 == sha256 => {
                let kept = state.as2.arrival(transfer).and_then(|arrival| arrival.receipt.as_ref());
                add(&self.context.metrics.as2_repeated, 1);
                return self.confirm_again(&verdict.mic, kept, earlier.received_ms).await;
            }
            (Some((transfer, _)), Some(_)) => Problem::new(
                &codes::AS2_ID_REUSED,
                format!("transfer {transfer} has this Message-ID and other contents; the new file was not stored"),
            ),
            (Some(_), None) => changed_meanwhile(),
            (None, _) if problem.is_of(&codes::PRECONDITION_FAILED) => changed_meanwhile(),
            (None, _) => problem,
        };
        record(&problem);
        if is_final(&problem) {
            self.refuse(flotilla_as2::Problem::UnexpectedProcessingError, problem).await
        } else {
            Err(problem)
        }
    }
}

/// Whether a verified message gets a negative receipt. Senders repeat a message after an HTTP error, but not after a receipt.
fn is_final(problem: &Problem) -> bool {
    matches!(problem.code().status.as_u16(), 400 | 409 | 413 | 507) || problem.is_of(&codes::NOT_ROUTED)
}

fn protection(verdict: &Verdict) -> String {
    let signed = verdict.signature.as_ref().map_or_else(
        || "not signed".to_owned(),
        |one| {
            let subject = one.certificate.subject();
            let serial = one.certificate.serial();
            format!("signed with {} and {} by {subject} (serial {serial})", one.digest, one.scheme)
        },
    );
    let encrypted = verdict.encryption.as_ref().map_or_else(
        || "not encrypted".to_owned(),
        |one| format!("encrypted with {} and {}", one.cipher, one.key_transport),
    );
    format!("{signed}; {encrypted}{}", if verdict.compression.is_some() { "; compressed" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_file_keeps_a_temporary_name() {
        for (name, expected) in [
            ("order.edi", "order.edi"),
            ("order.TMP", "order.TMP.as2"),
            ("._order.edi", "as2-._order.edi"),
            (".in.order.part", "as2-.in.order.part.as2"),
        ] {
            assert_eq!(final_name(name, TemporaryNames::new(TemporaryNames::DEFAULT)), expected);
        }
    }

    #[test]
    fn an_unknown_signer_points_to_the_outdated_certificates() {
        let unknown = Cause::UnknownSigner("serial 01, issuer CN=a".to_owned());
        let outdated = ["01".to_owned()];
        assert!(explained(&unknown, &outdated).contains("period of validity: serial 01"));
        assert_eq!(explained(&unknown, &[]), unknown.to_string());
        assert_eq!(explained(&Cause::NotSigned, &outdated), Cause::NotSigned.to_string());
    }

    #[test]
    fn only_a_lasting_refusal_gets_a_negative_receipt() {
        for (code, expected) in [
            (&codes::AS2_ID_REUSED, true),
            (&codes::BAD_PATH, true),
            (&codes::NOT_ROUTED, true),
            (&codes::QUOTA_EXCEEDED, true),
            (&codes::TOO_LARGE, true),
            (&codes::AS2_BUSY, false),
            (&codes::LOCKED, false),
            (&codes::NO_QUORUM, false),
            (&codes::OUTCOME_UNKNOWN, false),
            (&codes::TOO_FEW_NODES, false),
        ] {
            assert_eq!(is_final(&Problem::new(code, "")), expected, "{}", code.code);
        }
    }
}
