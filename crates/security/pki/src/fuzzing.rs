//! The entry point to the private BER parser, for the fuzz targets in `tests/fuzz`.

/// Returns the DER form of one BER element. For tests.
pub fn ber_to_der(bytes: &[u8]) -> Option<Vec<u8>> {
    crate::forms::ber::to_der(bytes)
}
