//! Tests of the failure detector's core, and of its shell against fakes.

mod actor;
mod decisions;
mod reserve;
mod zones;
