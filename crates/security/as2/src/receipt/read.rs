//! Reads a partner's receipt. Only the identifier of the message and the disposition are required; products omit every other field.

use crate::certificate::Certificate;
use crate::cms::Signature;
use crate::error::Cause;
use crate::headers::{Headers, MessageId, Parameterised, decode_text, one_line, split_entity, without_comments};
use crate::mime::{TransferDecoder, split_parts};
use crate::open::{Keys, Opener, Policy};

/// The largest body of a receipt.
pub const RECEIPT_MAX_BYTES: usize = 1024 * 1024;
/// The start of a body that [`is_receipt`] needs.
pub const RECEIPT_PEEK_BYTES: usize = 8 * 1024;

const REPORT: &str = "multipart/report";
/// The fields that explain a disposition (RFC 3798). Each may occur several times.
const DETAIL_FIELDS: [&str; 3] = ["Error", "Failure", "Warning"];
/// The fields that decide the outcome, so that a second value makes it unknown.
const DECIDING_FIELDS: [&str; 3] = ["Disposition", "Original-Message-ID", "Received-Content-MIC"];

/// Whether a request is an asynchronous receipt rather than a message. A signed receipt shows this only in its first part, so
/// `body_start` must have [`RECEIPT_PEEK_BYTES`] bytes, or be the whole body.
pub fn is_receipt(headers: &Headers, body_start: &[u8]) -> bool {
    let content_type = headers.content_type();
    if content_type.value != "multipart/signed" {
        return content_type.value == REPORT;
    }
    let parts = split_parts(&content_type, &body_start[..body_start.len().min(RECEIPT_PEEK_BYTES)]).unwrap_or_default();
    parts.first().and_then(|part| Headers::parse(part).ok()).is_some_and(|inner| inner.content_type().value == REPORT)
}

/// A receipt whose signature, if it has one, is the partner's. All texts have one line and a bounded length.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    pub original_message_id: MessageId,
    pub disposition: Disposition,
    /// The field `Received-Content-MIC`, which may be unreadable.
    pub mic: Option<String>,
    /// The explanation for people.
    pub text: String,
    pub signature: Option<Signature>,
}

/// The result that a receipt reports, in the partner's words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Disposition {
    Processed,
    /// The message was accepted, for example as a duplicate.
    Warning(String),
    Error(String),
}

impl Receipt {
    /// Reads a receipt and checks its signature. After an error, the outcome of the message remains unknown.
    pub fn read(headers: &Headers, body: &[u8], partner: &[Certificate]) -> Result<Self, Cause> {
        let payload_max_bytes = RECEIPT_MAX_BYTES as u64;
        if body.len() > RECEIPT_MAX_BYTES {
            return Err(Cause::TooLarge(payload_max_bytes));
        }
        let policy = Policy {
            must_be_signed: false,
            must_be_encrypted: false,
            canonical_line_ends: true,
            payload_max_bytes,
            ..Policy::default()
        };
        let mut opener = Opener::for_receipt(headers, Keys { ours: Vec::new(), partner: partner.to_vec() }, policy);
        let mut report = Vec::new();
        let mut rest = body;
        while !rest.is_empty() {
            rest = &rest[opener.push(rest, &mut report)..];
        }
        let verdict = opener.finish(&mut report).map_err(|failure| failure.cause)?;
        let content_type = Parameterised::parse(&verdict.content_type);
        if content_type.value != REPORT {
            return Err(Cause::Malformed("the answer is not a receipt"));
        }
        let parts = split_parts(&content_type, &report)?;
        let fields: Vec<_> = parts_of_type(&parts, &["message/disposition-notification"]).collect();
        let fields = read_fields(&fields.join(&b'\n'));
        if DECIDING_FIELDS.iter().any(|name| has_several_values(&fields, name)) {
            return Err(Cause::Malformed("the receipt has a field twice, with different values"));
        }
        let original = fields.get("Original-Message-ID").and_then(|value| MessageId::parse(identifier_in(value)).ok());
        let disposition = fields.get("Disposition").ok_or(Cause::Malformed("the receipt has no disposition"))?;
        Ok(Self {
            original_message_id: original.ok_or(Cause::Malformed("the receipt does not name a message"))?,
            disposition: Disposition::parse(disposition)?.with_details(&fields)?,
            mic: fields.get("Received-Content-MIC").map(|value| one_line(&without_comments(value))),
            text: one_line(&decode_text(&parts_of_type(&parts, &["text/plain", ""]).next().unwrap_or_default())),
            signature: verdict.signature,
        })
    }
}

fn has_several_values(fields: &Headers, name: &str) -> bool {
    let values = fields.iter().filter(|(known, value)| known.eq_ignore_ascii_case(name) && !value.is_empty());
    let mut values = values.map(|(_, value)| value);
    values.next().is_some_and(|first| values.any(|value| !value.eq_ignore_ascii_case(first)))
}

/// The decoded bodies of the parts that have one of these types.
fn parts_of_type(parts: &[Vec<u8>], types: &[&str]) -> impl Iterator<Item = Vec<u8>> {
    parts.iter().filter_map(move |part| {
        let (head, body) = split_entity(part);
        let headers =
            Headers::parse(head).ok().filter(|headers| types.contains(&headers.content_type().value.as_str()))?;
        TransferDecoder::of(&headers).ok()?.decode_all(body).ok()
    })
}

/// Reads the report's fields. Unlike headers, they can contain empty lines, and error texts that continue without indentation.
fn read_fields(bytes: &[u8]) -> Headers {
    let unfolded = decode_text(bytes).replace("\r\n", "\n").replace("\n ", " ").replace("\n\t", " ");
    unfolded.lines().filter_map(|line| line.split_once(':')).map(|(name, value)| (name.trim(), value)).collect()
}

/// Leaves out comments around an identifier in angle brackets. Parentheses in other places may belong to the identifier.
fn identifier_in(value: &str) -> &str {
    let plain = without_comments(value);
    let start = plain.len() - plain.trim_start().len();
    let identifier = plain.trim();
    if identifier.starts_with('<') && identifier.ends_with('>') {
        &value[start..start + identifier.len()]
    } else {
        value
    }
}

fn unclear(disposition: &str) -> Cause {
    Cause::Unsupported(format!("the disposition {disposition:?}"))
}

impl Disposition {
    /// Reads `mode; type/modifier: text`. Only `processed` with no modifier or with a warning counts as success.
    fn parse(field: &str) -> Result<Self, Cause> {
        let plain = without_comments(field);
        let keywords = plain.split(':').next().unwrap_or_default();
        let start = keywords.find(';').map_or(0, |at| at + 1);
        let text = one_line(&field[start..]);
        let keywords = keywords[start..].to_ascii_lowercase();
        let words: Vec<&str> = keywords.split(['/', ',', ';', ' ']).filter(|word| !word.is_empty()).collect();
        // A comment has no meaning in the protocol, but an operator should see one that mentions trouble.
        let mentions = |trouble: [&str; 2]| trouble.iter().any(|word| text.to_ascii_lowercase().contains(word));
        match words[..] {
            ["processed"] if mentions(["error", "fail"]) => Err(unclear(&text)),
            ["processed"] if !mentions(["duplicate", "warning"]) => Ok(Self::Processed),
            ["processed"] | ["processed", "warning"] => Ok(Self::Warning(text)),
            _ if words.iter().any(|word| ["error", "failed", "failure"].contains(word)) => Ok(Self::Error(text)),
            _ => Err(unclear(&text)),
        }
    }

    /// Appends the texts that the report has in fields of their own. A success that comes with an error proves nothing.
    fn with_details(self, fields: &Headers) -> Result<Self, Cause> {
        let is_detail = |name: &str| DETAIL_FIELDS.iter().any(|known| known.eq_ignore_ascii_case(name));
        let details = fields.iter().filter(|(name, value)| is_detail(name) && !value.is_empty());
        let details: String = details.map(|(name, value)| format!("; {name}: {value}")).collect();
        let extended = |text: &str| one_line(&format!("{text}{details}"));
        let text = match self {
            Self::Error(text) => return Ok(Self::Error(extended(&text))),
            Self::Processed if details.is_empty() => return Ok(Self::Processed),
            Self::Processed => extended("processed"),
            Self::Warning(text) => extended(&text),
        };
        let has_error = fields.get("Error").or(fields.get("Failure")).is_some();
        if has_error { Err(unclear(&text)) } else { Ok(Self::Warning(text)) }
    }
}
