//! The code that the dynamic loader runs before the test binary's `main`.

use std::ffi::CString;

use super::linux::c;
use super::linux::fork_server::{self, Role};
use super::{exit, footprint, hooks, running};
use crate::execution::Execution;
use crate::{search, settings};

#[cfg(not(test))]
#[used]
#[unsafe(link_section = ".init_array")]
static START: unsafe extern "C" fn() = start;

/// Starts the search if the model runner asks for one. Returns only in an execution, or if there is
/// no request.
///
/// # Safety
/// The process must have only one thread, and must call this only once.
#[cfg_attr(test, expect(dead_code, reason = "unit tests are not scheduled"))]
unsafe extern "C" fn start() {
    if !settings::REQUIRED_VARIABLES.into_iter().all(is_set) {
        // SAFETY: there is only one thread.
        return unsafe { footprint::begin_unscheduled() };
    }
    // SAFETY: there is only one thread.
    let role = unsafe {
        fork_server::fix_addresses();
        footprint::before_search();
        fork_server::start()
    };
    match role {
        Ok(Role::Execution(shared, symbols)) => {
            let execution = Execution::new(shared, symbols);
            footprint::begin_execution();
            hooks::install(execution.symbols.end());
            // SAFETY: the process has just been forked from the server.
            unsafe { running::begin(execution) };
        }
        Ok(Role::Search(server, settings)) => {
            search::answer(&settings, server);
            exit(0)
        }
        Err(error) => {
            eprintln!("failed to start the scheduler: {error}");
            exit(101)
        }
    }
}

/// Returns `true` if a variable of the environment is set. `std::env::var_os` would copy the value
/// to the heap, whose layout must not depend on the request.
fn is_set(name: &str) -> bool {
    let Ok(name) = CString::new(name) else {
        return false;
    };
    // SAFETY: the name is a C string.
    !unsafe { c::getenv(name.as_ptr()) }.is_null()
}
