//! Supervises the cluster listener. If the listener fails or panics, it is restarted according to the restart policy. If the restarts run
//! out, the process exits, since an unreachable node cannot be a member. The mesh itself handles dialling, reconnecting and data transfer.

use std::sync::Arc;

use crate::ports::MeshListener;
use crate::supervision::{ActorHandle, Cause, Ctx, Policy, SpawnError, Supervised, Supervisor};

struct ListenerActor(Arc<dyn MeshListener>);

impl Supervised for ListenerActor {
    type Status = ();

    fn turn(&mut self, cause: Cause, ctx: &mut Ctx<'_, Self>) {
        if cause != Cause::Start {
            return;
        }
        let listener = Arc::clone(&self.0);
        ctx.offload(async move { listener.listen().await }, |_, outcome, ctx| match outcome {
            Ok(()) => ctx.finish(),
            Err(error) => ctx.fail(error.to_string()),
        });
    }

    fn status(&self) {}
}

/// Starts the cluster listener.
pub fn start(supervisor: &Supervisor, listener: Arc<dyn MeshListener>) -> Result<ActorHandle<()>, SpawnError> {
    supervisor.spawn("mesh-listener", Policy::critical("mesh"), move || ListenerActor(Arc::clone(&listener)))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::time::Duration;

    use futures::future::BoxFuture;

    use super::*;
    use crate::ports::PortError;
    use crate::supervision::ActorState;
    use crate::testing::within;

    /// A listener that fails twice, with an error and with a panic, and then keeps running.
    #[derive(Default)]
    struct Mortal(AtomicU32);

    impl MeshListener for Mortal {
        fn listen(&self) -> BoxFuture<'_, Result<(), PortError>> {
            Box::pin(async move {
                match self.0.fetch_add(1, Ordering::SeqCst) {
                    0 => Err("out of descriptors".into()),
                    1 => panic!("the listener panicked"),
                    _ => std::future::pending().await,
                }
            })
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_failed_listener_is_restarted() {
        let supervisor = Supervisor::new(tokio::runtime::Handle::current());
        let actor = start(&supervisor, Arc::new(Mortal::default())).unwrap();
        let runs_again = actor.life().wait_for(|life| life.restarts == 2 && life.state == ActorState::Running);
        let life = within(runs_again).await;
        assert_eq!((life.errors, life.panics), (1, 1));
        within(actor.stop(Duration::from_secs(10))).await.unwrap();
        within(supervisor.shutdown()).await.unwrap();
    }
}
