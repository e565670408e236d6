//! The machine's CPU load. It is behind a port so that decisions based on it can be tested.

pub trait CpuLoad: Send + Sync + 'static {
    /// The recent utilisation of all processors, from 0 to 1; `None` while it is unknown. Must be cheap, because it is called often.
    fn busy_share(&self) -> Option<f64>;
}
