//! The behaviour of plain actix. Each test documents a reason for our own supervision. If a test fails after an actix update, part
//! of that supervision may have become unnecessary.

use actix::prelude::*;

struct Plain;

impl Actor for Plain {
    type Context = Context<Self>;
}
impl actix::Supervised for Plain {}

#[derive(Message)]
#[rtype(result = "()")]
struct Boom;
impl Handler<Boom> for Plain {
    type Result = ();
    fn handle(&mut self, _message: Boom, _ctx: &mut Self::Context) {
        panic!("boom");
    }
}

#[derive(Message)]
#[rtype(result = "()")]
struct Ping;
impl Handler<Ping> for Plain {
    type Result = ();
    fn handle(&mut self, _message: Ping, _ctx: &mut Self::Context) {}
}

#[test]
fn the_actix_supervisor_does_not_survive_a_panic() {
    System::new().block_on(async {
        let address = actix::Supervisor::start(|_| Plain);
        assert_eq!(address.send(Ping).await, Ok(()));
        assert_eq!(address.send(Boom).await, Err(MailboxError::Closed));
        assert!(!address.connected(), "the mailbox is closed for good");
        assert_eq!(address.send(Ping).await, Err(MailboxError::Closed));
        // The thread and its other actors keep running.
        assert_eq!(Plain.start().send(Ping).await, Ok(()));
    });
}
