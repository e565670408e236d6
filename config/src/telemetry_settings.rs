//! Logging and tracing settings.

use crate::Mismatch;
use crate::host::check_authority;

/// The same limit as for a DNS name, because other programs use the service name as a label.
const SERVICE_NAME_LENGTH_MAX: usize = 253;
/// The OTLP/HTTP path for traces, which the exporter appends.
const TRACES_PATH: &str = "/v1/traces";

/// The base URL of an OTLP receiver, without a trailing slash.
pub(crate) fn parse_otlp_endpoint(text: &str) -> Result<String, Mismatch> {
    const REMEDY: &str =
        "write http:// or https://, a host, a port and an optional path, such as http://127.0.0.1:4318";
    // The URL may contain a password, so this error does not quote it.
    if text.contains(['?', '#', '@']) {
        return Err(Mismatch::new("the URL must contain only a host, a port and a path", REMEDY));
    }
    let trimmed = text.trim_end_matches('/');
    let (rest, port) = match (trimmed.strip_prefix("http://"), trimmed.strip_prefix("https://")) {
        (Some(rest), _) => (rest, 80),
        (_, Some(rest)) => (rest, 443),
        _ => return Err(Mismatch::new(format!("\"{text}\" starts with neither http:// nor https://"), REMEDY)),
    };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    check_authority(authority, port).map_err(|mismatch| Mismatch::new(mismatch.message, REMEDY))?;
    if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Mismatch::new(format!("\"{text}\" contains characters that are not allowed in a URL"), REMEDY));
    }
    match trimmed.strip_suffix(TRACES_PATH) {
        Some(base) => {
            Err(Mismatch::new(format!("{TRACES_PATH} is appended automatically"), format!("write \"{base}\" only")))
        }
        None => Ok(trimmed.to_owned()),
    }
}

/// Parses the fraction of traces to sample.
pub(crate) fn parse_ratio(text: &str) -> Result<f64, Mismatch> {
    text.parse::<f64>().ok().filter(|ratio| (0.0..=1.0).contains(ratio)).ok_or_else(|| {
        Mismatch::new(
            format!("\"{text}\" is not a number from 0 to 1"),
            "write a number from 0 to 1, such as 0.1 for a tenth of the traces",
        )
    })
}

pub(crate) fn parse_service_name(text: &str) -> Result<String, Mismatch> {
    let fits = (1..=SERVICE_NAME_LENGTH_MAX).contains(&text.len());
    if !fits || text.trim() != text || text.chars().any(char::is_control) {
        return Err(Mismatch::new(
            format!("\"{}\" is not a valid service name", text.escape_debug()),
            format!("write 1 to {SERVICE_NAME_LENGTH_MAX} printable characters, such as flotilla"),
        ));
    }
    Ok(text.to_owned())
}

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// One human-readable line per record.
    Text,
    /// One JSON document per line.
    Json,
}

pub(crate) fn parse_format(text: &str) -> Result<LogFormat, Mismatch> {
    match text {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        other => Err(Mismatch::new(format!("\"{other}\" is not a log format"), "write text or json")),
    }
}

/// Parses a global level or per-module levels: `info`, `info,flotilla_mesh=debug`.
pub(crate) fn parse_level(text: &str) -> Result<String, Mismatch> {
    for directive in text.split(',') {
        let (target, level) = directive.trim().rsplit_once('=').unwrap_or(("all", directive.trim()));
        let named = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b':';
        if target.is_empty() || !target.bytes().all(named) || !LEVELS.contains(&level.to_lowercase().as_str()) {
            return Err(Mismatch::new(
                format!("\"{directive}\" is not a log level"),
                format!(
                    "write one of {}; to set the level of one module, append something like ,flotilla_mesh=debug",
                    LEVELS.join(", ")
                ),
            ));
        }
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn endpoints_are_base_urls() {
        for (text, expected) in [
            ("http://127.0.0.1:4318", "http://127.0.0.1:4318"),
            ("https://otel.example.org/", "https://otel.example.org"),
            ("http://[::1]:4318", "http://[::1]:4318"),
            ("https://example.org/tenant/7/", "https://example.org/tenant/7"),
        ] {
            assert_eq!(parse_otlp_endpoint(text).as_deref(), Ok(expected));
        }
        for text in [
            "",
            "127.0.0.1:4318",
            "grpc://a:4317",
            "http://",
            "http://a:0",
            "http://a b:1",
            "http://a/b c",
            "http://a:1/v1/traces",
        ] {
            assert!(parse_otlp_endpoint(text).is_err(), "{text}");
        }
    }

    #[test]
    fn errors_do_not_quote_the_password_in_an_endpoint() {
        let mismatch = parse_otlp_endpoint("https://user:secret@example.org").unwrap_err();
        assert!(!mismatch.to_string().contains("secret"), "{mismatch}");
    }

    #[test]
    fn ratios_must_be_between_0_and_1() {
        for (text, expected) in [("0", 0.0), ("1", 1.0), ("1.0", 1.0), ("0.25", 0.25), ("1e-3", 0.001)] {
            assert_eq!(parse_ratio(text), Ok(expected));
        }
        for text in ["", "-0.1", "1.01", "NaN", "inf", "all", "10 %"] {
            assert!(parse_ratio(text).is_err(), "{text}");
        }
    }

    #[test]
    fn service_names_are_printable() {
        assert_eq!(parse_service_name("flotilla east 1").as_deref(), Ok("flotilla east 1"));
        for text in ["", " ", "flotilla ", "a\nb", &"x".repeat(254)] {
            assert!(parse_service_name(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn global_and_per_module_levels_are_parsed() {
        for good in ["info", "WARN", "info,flotilla_mesh=debug, openraft::core=error"] {
            assert_eq!(parse_level(good).as_deref(), Ok(good));
        }
        for bad in ["", "loud", "info,", "=debug", "flotilla mesh=debug", "info;debug"] {
            assert!(parse_level(bad).is_err(), "{bad}");
        }
    }
}
