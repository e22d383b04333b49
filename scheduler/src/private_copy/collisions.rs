//! Stops an execution before it uses something that a test beside it has claimed. Under `cargo test` a static
//! lock may keep the two apart, but here each has its own process.

use super::{Refusal, Stop};
use crate::sys::{Ports, claims};

pub(crate) fn claim_port(port: u16) -> Result<(), Refusal> {
    match Ports::is_reserved(port) {
        true => Ok(()),
        false => claim_name(format!("port {port}")),
    }
}

pub(crate) fn claim_name(name: String) -> Result<(), Refusal> {
    match claims::take_name(&name) {
        true => Ok(()),
        false => Err(Refusal::Stop(Stop::Collision(name))),
    }
}

pub(super) fn claim_servers(reaches_one: impl FnOnce() -> bool) -> Result<(), Refusal> {
    match claims::take_everything(reaches_one) {
        true => Ok(()),
        false => Err(Refusal::Stop(Stop::Collision("a server".to_owned()))),
    }
}
