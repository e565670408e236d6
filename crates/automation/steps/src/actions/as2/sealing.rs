//! Turns a file into a stored AS2 message. Its keys and boundaries are random, so only a stored message can be repeated byte for byte.

use std::io;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use flotilla_as2::{Encryption, Heading, MessageId, ReceiptRequest, Sealed, Sealer, Sealing, Signing};
use flotilla_clock::now_ms;
use flotilla_config::ReceiptMode;
use flotilla_file_space::new_id;
use flotilla_files::UploadError;
use flotilla_integrations::As2Partner;
use flotilla_model::{As2Change, As2DispatchId, As2Envelope, As2Sealed, FailureText, FilePath, RunChange};
use flotilla_sites::{Chunks, Source};
use futures::{StreamExt, TryStreamExt, future, stream};

use super::settings_version;
use crate::CpuPool;
use crate::actions::{StepFailure, StepRun};
use crate::failure::WAITING_FOR_ZONE;

const USUAL_CONTENT_TYPE: &str = "application/octet-stream";
/// Room for the headers and lengths that sealing adds to a chunk.
const GROWTH_BYTES: usize = 4096;

fn message_id(partner: &As2Partner, id: As2DispatchId) -> MessageId {
    MessageId::new(&id.local_part(), &partner.our_name)
}

fn receipt_request(partner: &As2Partner) -> Result<Option<ReceiptRequest>, FailureText> {
    let url = match partner.settings.receipt {
        ReceiptMode::None => return Ok(None),
        ReceiptMode::Sync => None,
        ReceiptMode::Async => {
            Some(partner.settings.our_receipt_url.clone().ok_or("asynchronous receipts need our_receipt_url")?)
        }
    };
    Ok(Some(ReceiptRequest::new(!partner.settings.unsigned_receipt, url)))
}

fn signing(partner: &As2Partner, now_ms: u64) -> Result<Signing, FailureText> {
    let identity = partner.signing_identity(now_ms).ok_or("it has no identity to sign with")?.clone();
    Ok(Signing { identity, digest: partner.digest, scheme: partner.signature_scheme })
}

fn encryption(partner: &As2Partner, now_ms: u64) -> Result<Encryption, FailureText> {
    let missing = "it has no valid RSA certificate to encrypt for: add its current certificate, and check encrypt_for";
    let certificate = partner.encryption_certificate(now_ms).ok_or(missing)?.clone();
    Ok(Encryption { certificate, cipher: partner.cipher, key_transport: partner.key_transport })
}

fn protection(sealing: &Sealing<'_>) -> String {
    let signed = sealing.signing.as_ref().map(|signing| format!("signed with {}", signing.digest));
    let encrypted = sealing.encryption.as_ref().map(|encryption| format!("encrypted with {}", encryption.cipher));
    let compressed = if sealing.compression.is_some() { ", compressed" } else { "" };
    let signed = signed.as_deref().unwrap_or("not signed");
    let encrypted = encrypted.as_deref().unwrap_or("not encrypted");
    format!("{signed}, {encrypted}{compressed}")
}

/// Returns the sealer, and the message's protection in words.
fn start(
    partner: &As2Partner,
    id: As2DispatchId,
    file_name: &str,
    now_ms: u64,
) -> Result<(Sealer, String), FailureText> {
    let settings = &partner.settings;
    let heading = Heading {
        from: partner.our_name.clone(),
        to: partner.their_name.clone(),
        message_id: message_id(partner, id),
        // The subject is not encrypted, so it does not name the file.
        subject: settings.subject.clone(),
        receipt: receipt_request(partner)?,
    };
    let sealing = Sealing {
        heading: &heading,
        file_name,
        content_type: settings.content_type.as_deref().unwrap_or(USUAL_CONTENT_TYPE),
        signing: (!settings.skip_signing).then(|| signing(partner, now_ms)).transpose()?,
        encryption: (!settings.skip_encryption).then(|| encryption(partner, now_ms)).transpose()?,
        compression: partner.compression,
        is_base64: settings.base64,
        mic_rule: partner.policy.mic_rule,
        now_ms,
    };
    Ok((Sealer::new(&sealing).map_err(FailureText::of)?, protection(&sealing)))
}

/// The message's body. Each chunk is sealed on a compute thread, and `sealed` is set after the last one.
fn body_of(file: Chunks, sealer: Sealer, cpu: CpuPool, sealed: Arc<OnceLock<Sealed>>) -> Chunks {
    let pieces = stream::try_unfold(Some((file, sealer)), move |rest| {
        let cpu = cpu.clone();
        let sealed = Arc::clone(&sealed);
        async move {
            let Some((mut file, sealer)) = rest else { return io::Result::Ok(None) };
            let chunk = file.try_next().await?;
            let (body, sealer) = cpu.run(move || seal_chunk(sealer, chunk, &sealed)).await?;
            Ok(Some((body, sealer.map(|sealer| (file, sealer)))))
        }
    });
    pieces.try_filter(|piece| future::ready(!piece.is_empty())).boxed()
}

/// Without a chunk, ends the message.
fn seal_chunk(
    mut sealer: Sealer,
    chunk: Option<Bytes>,
    sealed: &OnceLock<Sealed>,
) -> io::Result<(Bytes, Option<Sealer>)> {
    let mut body = Vec::with_capacity(chunk.as_ref().map_or(0, Bytes::len) + GROWTH_BYTES);
    let Some(chunk) = chunk else {
        let end = sealer.finish(&mut body).map_err(io::Error::other)?;
        sealed.get_or_init(|| end);
        return Ok((body.into(), None));
    };
    sealer.push(&chunk, &mut body).map_err(io::Error::other)?;
    Ok((body.into(), Some(sealer)))
}

impl StepRun<'_> {
    pub(super) async fn start_message(
        &self,
        partner: &Arc<As2Partner>,
        id: As2DispatchId,
        file_name: &str,
    ) -> Result<(Sealer, String), StepFailure> {
        let own = Arc::clone(partner);
        let file_name = file_name.to_owned();
        let started = self.steps.cpu.run(move || start(&own, id, &file_name, now_ms())).await;
        if started.is_err() {
            self.steps.services.note(partner.name.as_str(), &started);
        }
        started.map_err(|reason| StepFailure::permanent(format!("cannot send to {}: {reason}", partner.name)))
    }

    /// Stores the message for the file at `position`, and logs the file as in doubt.
    pub(super) async fn seal(
        &self,
        partner: &Arc<As2Partner>,
        position: u32,
        name: &FilePath,
    ) -> Result<As2DispatchId, StepFailure> {
        let id = As2DispatchId(new_id());
        let (sealer, protection) = self.start_message(partner, id, name.file_name()).await?;
        let source = self.source(&self.files[position as usize].file);
        let file = source.read_from(0).await.map_err(StepFailure::internal)?;
        let end = Arc::new(OnceLock::new());
        let body = body_of(file, sealer, self.steps.cpu.clone(), Arc::clone(&end));
        let (blob, stored) = self.store(u64::MAX, 0, body).await.map_err(|error| match error {
            UploadError::Source(source) => StepFailure::internal(source),
            UploadError::TooLarge { limit_bytes } => StepFailure::permanent(format!(
                "the AS2 message for {name} is larger than the largest allowed file of {limit_bytes} bytes"
            )),
            UploadError::ZoneDown => self.waiting(WAITING_FOR_ZONE.to_owned()),
            other => other.into(),
        })?;
        let end = end.get().ok_or_else(|| StepFailure::internal("the AS2 message was stored without its end"))?;
        let settings = &partner.settings;
        let sealed = As2Sealed {
            partner: partner.name.clone(),
            settings_version: settings_version(&self.state(), partner.name.as_str()),
            message_id: message_id(partner, id).as_str().to_owned(),
            name: name.clone(),
            protection,
            mic: end.mic.to_string(),
            requests_signature: settings.receipt != ReceiptMode::None && !settings.unsigned_receipt,
        };
        let headers = String::from_utf8_lossy(&end.headers.to_bytes()).into_owned();
        let envelope = As2Envelope { headers, blob, length: stored.length, sha256: stored.sha256 };
        let change = Box::new(As2Change::Sealed { position, sealed, envelope, holders: stored.nodes.clone() });
        self.propose(stored.wrap(self.command(RunChange::As2 { id, change }))).await?;
        Ok(id)
    }
}
