//! The hooks at the entry and exit of each function, and those that an overlay adds to tokio.

use crate::execution::{self, with};
use crate::kernel::Original;
use crate::shared::Seen;

/// Calls `entered` with the return address and the stack pointer added.
#[unsafe(no_mangle)]
#[unsafe(naked)]
extern "C" fn __tsan_func_entry(caller: usize) {
    std::arch::naked_asm!("mov rsi, [rsp]", "mov rdx, rsp", "jmp {}", sym entered)
}

extern "C" fn entered(caller: usize, address: usize, stack: usize) {
    execution::enter(caller, address, stack);
}

/// Calls `left` with the stack pointer.
#[unsafe(no_mangle)]
#[unsafe(naked)]
extern "C" fn __tsan_func_exit() {
    std::arch::naked_asm!("mov rdi, rsp", "jmp {}", sym left)
}

extern "C" fn left(stack: usize) {
    execution::leave(stack);
}

/// Does nothing. The call only keeps the compiler from leaving out the two hooks above.
#[unsafe(no_mangle)]
extern "C" fn __sanitizer_cov_trace_pc() {}

/// Returns the number of workers to give to a current-thread runtime, or 0.
#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_workers() -> usize {
    with(|execution, me| execution.workers_for_runtime(me)).unwrap_or(0)
}

/// Returns `true` if a task that another task wakes may run on any worker at once.
#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_is_parallel() -> bool {
    let is_parallel = with(|execution, _| {
        execution.saw(Seen::RUNTIME);
        execution.shared.plan.is_parallel
    });
    is_parallel.unwrap_or(false)
}

/// Records a panic, and then unwinds.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn _Unwind_RaiseException(exception: usize) -> i32 {
    static ORIGINAL: Original = Original::new(c"_Unwind_RaiseException");
    with(|execution, me| execution.panics(me));
    // SAFETY: the original has this function's signature.
    unsafe { ORIGINAL.get::<unsafe extern "C-unwind" fn(usize) -> i32>()(exception) }
}
