//! The seccomp filter that stops a traced process at the calls that name files (seccomp(2)).

use std::ffi::c_long;

use super::calls::{FIRST_UNKNOWN, describe};
use crate::sys::arch::AUDIT_ARCHITECTURE;
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Result};

/// The instructions of classic BPF that are used: a load from `seccomp_data`, jumps, and a return.
const LOAD: u16 = 0x20;
const JUMP_IF_EQUAL: u16 = 0x15;
const JUMP_IF_AT_LEAST: u16 = 0x35;
const JUMP_IF_ANY_BIT: u16 = 0x45;
const RETURN: u16 = 0x06;
/// The offsets in `seccomp_data` of the call's number, of the processor, and of the arguments.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const ARGUMENTS: u32 = 16;
const N_INSTRUCTIONS_MAX: usize = 192;

/// A program under construction.
struct Program {
    instructions: [c::sock_filter; N_INSTRUCTIONS_MAX],
    length: usize,
}

/// Installs the filter on the calling thread. Without a tracer, the calls then fail.
pub(super) fn install() -> Result<()> {
    let program = program();
    let header = c::sock_fprog {
        len: program.length as u16,
        filter: program.instructions.as_ptr(),
    };
    // SAFETY: the only pointers are to local variables.
    unsafe {
        kernel::call(c::SYS_prctl, [c::PR_SET_NO_NEW_PRIVS as usize, 1])?;
        // This is no sandbox, so the kernel need not slow the process down against speculation.
        let flags = c::SECCOMP_FILTER_FLAG_SPEC_ALLOW as usize;
        kernel::call(
            c::SYS_seccomp,
            [
                c::SECCOMP_SET_MODE_FILTER as usize,
                flags,
                (&raw const header) as usize,
            ],
        )
    }
    .map(drop)
}

fn program() -> Program {
    let empty = c::sock_filter {
        code: 0,
        jt: 0,
        jf: 0,
        k: 0,
    };
    let mut program = Program {
        instructions: [empty; N_INSTRUCTIONS_MAX],
        length: 0,
    };
    program.push(LOAD, ARCHITECTURE, (0, 0));
    program.push(JUMP_IF_EQUAL, AUDIT_ARCHITECTURE, (1, 0));
    program.answer(true);
    program.push(LOAD, NUMBER, (0, 0));

    // These calls are frequent, and count only if an argument has one of these bits. The address of an
    // accepted connection hardly ever has a path, and stays as it is.
    for (number, argument_idx, bits) in [
        (c::SYS_sendto, 5, u32::MAX),
        (c::SYS_recvfrom, 4, u32::MAX),
        (c::SYS_accept, 1, 0),
        (c::SYS_accept4, 1, 0),
        (c::SYS_clone, 0, c::CLONE_UNTRACED as u32),
    ] {
        program.push(JUMP_IF_EQUAL, number as u32, (0, 4));
        program.push(LOAD, ARGUMENTS + 8 * argument_idx, (0, 0));
        program.push(JUMP_IF_ANY_BIT, bits, (1, 0));
        program.answer(false);
        program.answer(true);
    }

    let is_traced = |number: c_long| number >= FIRST_UNKNOWN || describe(number, [0; 6]).is_some();
    for number in (1..=FIRST_UNKNOWN).filter(|number| is_traced(*number) != is_traced(number - 1)) {
        program.push(JUMP_IF_AT_LEAST, number as u32, (1, 0));
        program.answer(is_traced(number - 1));
    }
    program.answer(true);
    program
}

impl Program {
    /// Adds an instruction. A jump skips the first number of instructions if its test holds, and else the second.
    fn push(&mut self, code: u16, k: u32, (jt, jf): (u8, u8)) {
        self.instructions[self.length] = c::sock_filter { code, jt, jf, k };
        self.length += 1;
    }

    fn answer(&mut self, is_traced: bool) {
        let action = if is_traced {
            c::SECCOMP_RET_TRACE
        } else {
            c::SECCOMP_RET_ALLOW
        };
        self.push(RETURN, action, (0, 0));
    }
}
