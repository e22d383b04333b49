//! A traced thread while it is stopped: its registers, memory and directories (ptrace(2)).

use std::ffi::{c_int, c_long, c_uint};
use std::io;
use std::path::PathBuf;

use super::mailbox::PATH_BYTES;
use crate::sys::arch::Registers;
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};
use crate::sys::linux::pages::PAGE_BYTES;

/// The set of the general registers (`NT_PRSTATUS`).
const GENERAL_REGISTERS: usize = 1;
/// The number of bytes that are read first for a path. Most are shorter.
const SHORT_PATH_BYTES: usize = 256;

/// The id of a traced thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tracee(pub(super) c::pid_t);

impl Tracee {
    /// Begins to trace the thread and all that it starts. They are killed if the calling thread ends.
    pub(super) fn seize(self) -> Result<()> {
        let births = c::PTRACE_O_TRACEFORK | c::PTRACE_O_TRACEVFORK | c::PTRACE_O_TRACECLONE;
        let calls = c::PTRACE_O_TRACESECCOMP | c::PTRACE_O_TRACESYSGOOD | c::PTRACE_O_TRACEEXEC;
        self.request(
            c::PTRACE_SEIZE,
            0,
            (births | calls | c::PTRACE_O_EXITKILL) as usize,
        )
    }

    /// Lets the thread go on in the way that `request` says. That fails only if it has been killed.
    pub(super) fn resume(self, request: c_uint, signal: c_int) {
        let _ = self.request(request, 0, signal as usize);
    }

    /// Returns the thread that the last event is about.
    pub(super) fn other_of_event(self) -> Result<Tracee> {
        let mut id = 0_usize;
        self.request(c::PTRACE_GETEVENTMSG, 0, (&raw mut id) as usize)?;
        Ok(Tracee(id as c::pid_t))
    }

    /// Returns the registers, or `None` for a 32-bit program.
    pub(super) fn registers(self) -> Result<Option<Registers>> {
        let mut registers = Registers::ZERO;
        let mut buffer = [(&raw mut registers) as usize, size_of::<Registers>()];
        self.request(
            c::PTRACE_GETREGSET,
            GENERAL_REGISTERS,
            (&raw mut buffer) as usize,
        )?;
        Ok((buffer[1] == size_of::<Registers>()).then_some(registers))
    }

    pub(super) fn set_registers(self, registers: &Registers) -> Result<()> {
        let mut buffer = [
            std::ptr::from_ref(registers) as usize,
            size_of::<Registers>(),
        ];
        self.request(
            c::PTRACE_SETREGSET,
            GENERAL_REGISTERS,
            (&raw mut buffer) as usize,
        )
    }

    /// Has another call made in place of the one before which the thread has stopped.
    pub(super) fn replace_call(
        self,
        mut registers: Registers,
        number: c_long,
        arguments: Arguments,
    ) -> Result<()> {
        registers.set_arguments(arguments);
        self.set_number(registers, number)
    }

    /// Gives that call a result without making it.
    pub(super) fn skip_call(self, mut registers: Registers, result: isize) -> Result<()> {
        registers.set_result(result);
        self.set_number(registers, -1)
    }

    fn set_number(self, mut registers: Registers, number: c_long) -> Result<()> {
        let other_set = registers.set_number(number);
        self.set_registers(&registers)?;
        let number = number as c_int;
        let mut buffer = [(&raw const number) as usize, size_of::<c_int>()];
        other_set.map_or(Ok(()), |set| {
            self.request(c::PTRACE_SETREGSET, set, (&raw mut buffer) as usize)
        })
    }

    pub(super) fn read(self, address: usize, bytes: &mut [u8]) -> Result<()> {
        self.transfer(
            c::SYS_process_vm_readv,
            address,
            [bytes.as_mut_ptr() as usize, bytes.len()],
        )
    }

    pub(super) fn write(self, address: usize, bytes: &[u8]) -> Result<()> {
        self.transfer(
            c::SYS_process_vm_writev,
            address,
            [bytes.as_ptr() as usize, bytes.len()],
        )
    }

    /// Reads a C string that is no longer than a path.
    pub(super) fn read_path(self, address: usize) -> Result<Vec<u8>> {
        let mut path = Vec::new();
        while path.len() < PATH_BYTES {
            let (n_read, next) = (path.len(), address.wrapping_add(path.len()));
            let length = (PAGE_BYTES - next % PAGE_BYTES).min(SHORT_PATH_BYTES.max(n_read));
            path.resize(n_read + length, 0);
            self.read(next, &mut path[n_read..])?;
            if let Some(end) = path.iter().take(PATH_BYTES).position(|byte| *byte == 0) {
                path.truncate(end);
                return Ok(path);
            }
        }
        Err(Errno(c::ENAMETOOLONG))
    }

    /// Reads a list of pointers that ends in a null one, as far as it fits into `n_bytes_max`.
    pub(super) fn read_list(self, address: usize, n_bytes_max: usize) -> Result<Vec<usize>> {
        let (mut list, mut pointer) = (Vec::new(), [0; size_of::<usize>()]);
        for offset in (0..n_bytes_max)
            .step_by(pointer.len())
            .take_while(|_| address != 0)
        {
            self.read(address + offset, &mut pointer)?;
            match usize::from_ne_bytes(pointer) {
                0 => break,
                word => list.push(word),
            }
        }
        Ok(list)
    }

    /// Returns the kernel's name of an open file or of the working directory.
    pub(super) fn base(self, directory: c_int) -> io::Result<PathBuf> {
        std::fs::read_link(match directory {
            c::AT_FDCWD => format!("/proc/{}/cwd", self.0),
            _ => format!("/proc/{}/fd/{directory}", self.0),
        })
    }

    /// Returns the id of the thread's process.
    pub(super) fn process(self) -> Option<c::pid_t> {
        let status = std::fs::read(format!("/proc/{}/status", self.0)).ok()?;
        let status = String::from_utf8_lossy(&status);
        status
            .lines()
            .find_map(|line| line.strip_prefix("Tgid:"))?
            .trim()
            .parse()
            .ok()
    }

    fn transfer(self, number: c_long, address: usize, local: [usize; 2]) -> Result<()> {
        let remote = [address, local[1]];
        let arguments = [
            self.0 as usize,
            local.as_ptr() as usize,
            1,
            remote.as_ptr() as usize,
            1,
        ];
        // SAFETY: both arrays are an `iovec`, and the local one is a slice of the caller.
        match unsafe { kernel::call(number, arguments) }? == local[1] {
            true => Ok(()),
            false => Err(Errno(c::EFAULT)),
        }
    }

    fn request(self, request: c_uint, address: usize, data: usize) -> Result<()> {
        // SAFETY: each caller in this file passes a number, or a buffer of the size that the request needs.
        unsafe {
            kernel::call(
                c::SYS_ptrace,
                [request as usize, self.0 as usize, address, data],
            )
        }
        .map(drop)
    }
}
