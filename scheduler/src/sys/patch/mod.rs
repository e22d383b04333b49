//! The patch of the test's code in memory, which leaves out the hooks that no step needs.
//!
//! General code only counts its calls, and plain functions call the [`stubs`]. The steps stay the same,
//! since `execution/deferred.rs` makes up for the missing frames. Any call may remain as it is, so
//! unknown instructions, or a system that refuses the patch, only cost time.
//!
//! The patched copy lies in huge pages where the system has them. An execution then inherits it at
//! almost no cost, whereas it would fault in each page of the file again.

mod decode;
mod stubs;

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::hooks::{__sanitizer_cov_trace_pc, __tsan_func_entry, __tsan_func_exit};
use super::linux::c;
use super::linux::pages::{self, PAGE_BYTES};
use crate::class::Hooking;
use crate::symbols::Symbols;
use decode::instruction_length;

/// The flag that maps the counter of calls where one instruction can name it.
pub(super) const COUNTER_MAPPING: c::c_int = c::MAP_32BIT;

const CALL: u8 = 0xe8;
const NOP: [u8; 5] = [0x0f, 0x1f, 0x44, 0, 0];
/// `inc qword ptr [address]`, without the address.
const INCREMENT: [u8; 4] = [0x48, 0xff, 0x04, 0x25];
/// A segment prefix, which has no effect in 64-bit code.
const PADDING: u8 = 0x3e;
const PLT_ENTRY_BYTES: usize = 16;

/// The address to which the original code was moved, or 0 if it is in its place.
static ORIGINAL: AtomicUsize = AtomicUsize::new(0);

/// A function that the compiler's passes call.
#[derive(Clone, Copy)]
enum Hook {
    Entry,
    Exit,
    Coverage,
}

/// A patch in the making.
struct Patcher<'a> {
    symbols: &'a Symbols,
    image: Image,
    /// The data that is read-only after relocation, with the global offset table.
    constants: &'static [u8],
    /// The pages of the code, and their address.
    copy: &'static mut [u8],
    start: usize,
    stubs: usize,
    counter: i32,
    /// The entry of each [`Hook`] in the procedure linkage table, once it is known.
    known: [Option<(usize, Hook)>; 3],
}

/// The loaded segments of the test binary (elf(5)).
struct Image {
    base: usize,
    headers: &'static [c::Elf64_Phdr],
}

/// Patches `functions`, or returns `None` and leaves the code as it is.
///
/// # Safety
/// The process must have only one thread, which runs none of the test's code. `counter` must stay valid.
pub(super) unsafe fn apply(
    symbols: &Symbols,
    functions: &[Range<usize>],
    counter: *mut u64,
) -> Option<()> {
    let image = Image::of_executable()?;
    image.bytes(symbols.start..functions.last()?.end)?;
    let code = code_pages(symbols);
    let first_page = image.headers.as_ptr() as usize / PAGE_BYTES * PAGE_BYTES;
    let mut patcher = Patcher {
        symbols,
        constants: image.constants().unwrap_or_default(),
        image,
        counter: i32::try_from(counter as usize).ok()?,
        stubs: stubs::install(first_page.checked_sub(PAGE_BYTES)?, counter)?,
        copy: pages::map_huge(code.start, code.len())?,
        start: code.start,
        known: [None; 3],
    };
    // SAFETY: these are the pages of a loaded segment.
    let original = unsafe { std::slice::from_raw_parts(code.start as *const u8, code.len()) };
    patcher.copy.copy_from_slice(original);
    for function in functions {
        patcher.patch(function.clone());
    }

    let copy = patcher.copy.as_mut_ptr();
    let aside = pages::map(0, code.len())?.as_mut_ptr() as usize;
    // SAFETY: nothing runs or borrows the code, and the other two mappings are this function's.
    unsafe {
        if c::mprotect(copy.cast(), code.len(), c::PROT_READ | c::PROT_EXEC) != 0 {
            return None;
        }
        move_pages(code.start, aside, code.len())?;
        ORIGINAL.store(aside, Ordering::Release);
        if move_pages(copy as usize, code.start, code.len()).is_none() {
            restore_code(symbols);
            return None;
        }
    }
    Some(())
}

pub(crate) fn is_code_patched() -> bool {
    ORIGINAL.load(Ordering::Acquire) != 0
}

/// Puts the original code back, in this process only.
pub(crate) fn restore_code(symbols: &Symbols) {
    let aside = ORIGINAL.swap(0, Ordering::AcqRel);
    if aside != 0 {
        let code = code_pages(symbols);
        // SAFETY: each patched instruction begins where an original one does, and has its effect
        // but for the hooks. So a thread can go on wherever it is.
        unsafe { move_pages(aside, code.start, code.len()) }.expect("the pages have moved before");
        // A gap would give the stacks of later threads other addresses.
        pages::map(aside, code.len());
    }
}

/// Puts back the original code of some functions, before any of the test's code has run.
pub(crate) fn restore_functions(symbols: &Symbols, functions: &[Range<usize>]) -> Option<()> {
    let aside = ORIGINAL.load(Ordering::Acquire);
    let code = code_pages(symbols);
    let is_code =
        |function: &Range<usize>| code.start <= function.start && function.end <= code.end;
    if aside == 0 || !functions.iter().all(is_code) {
        return None;
    }
    // SAFETY: both mappings have the size of `code`, and nothing runs or borrows either.
    unsafe {
        let protect =
            |access| c::mprotect(code.start as *mut _, code.len(), c::PROT_READ | access) == 0;
        protect(c::PROT_WRITE).then_some(())?;
        for function in functions {
            let original = (aside + (function.start - code.start)) as *const u8;
            original.copy_to_nonoverlapping(function.start as *mut u8, function.len());
        }
        protect(c::PROT_EXEC).then_some(())
    }
}

fn code_pages(symbols: &Symbols) -> Range<usize> {
    symbols.start / PAGE_BYTES * PAGE_BYTES..symbols.end().next_multiple_of(PAGE_BYTES)
}

/// Moves a mapping over another, in one step (mremap(2)).
///
/// # Safety
/// Nothing may rely on either mapping.
unsafe fn move_pages(from: usize, to: usize, n_bytes: usize) -> Option<()> {
    let flags = (c::MREMAP_MAYMOVE | c::MREMAP_FIXED) as usize;
    // SAFETY: the caller guarantees the mappings.
    unsafe { super::linux::kernel::call(c::SYS_mremap, [from, n_bytes, n_bytes, flags, to]) }
        .ok()?;
    Some(())
}

impl Patcher<'_> {
    /// Patches a function up to its end, or to its first unknown instruction.
    fn patch(&mut self, function: Range<usize>) {
        let mut end = function.start;
        let mut code = self.image.bytes(function).unwrap_or_default();
        let mut previous: &[u8] = &[];
        let mut is_unoptimised = false;
        while let Some(length) = instruction_length(code) {
            let (instruction, rest) = code.split_at(length);
            end += length;
            if instruction[0] == CALL
                && let Some(hook) = self.hook_at(target(instruction, end))
            {
                is_unoptimised = true;
                self.patch_call(hook, end, previous);
            } else if is_unoptimised {
                self.relax(instruction, end, previous);
            }
            previous = instruction;
            code = rest;
        }
    }

    /// Patches the call that ends at `end`, and follows the instruction `previous`.
    fn patch_call(&mut self, hook: Hook, end: usize, previous: &[u8]) {
        let loads_argument =
            matches!(previous, [0x48, 0x8b, operand, ..] if operand & 0x38 == 0x38);
        let class = self.symbols.class(end - 1);
        let mutes = class.can_be_muted();
        match (hook, class.hooking()) {
            (Hook::Entry, Hooking::Omitted) if loads_argument => {
                let length = previous.len() + NOP.len();
                self.copy[end - self.start - length..][..length].fill(PADDING);
                self.write(end, [INCREMENT, self.counter.to_le_bytes()].as_flattened());
            }
            (Hook::Coverage, _) | (_, Hooking::Omitted) => self.write(end, &NOP),
            (Hook::Entry, Hooking::Full) if mutes => self.redirect(end, stubs::MUTABLE_FULL_ENTRY),
            (Hook::Entry, Hooking::PlainUser) if mutes => {
                self.redirect(end, stubs::MUTABLE_USER_ENTRY)
            }
            (Hook::Exit, Hooking::Full) if mutes => self.redirect(end, stubs::EXIT),
            (_, Hooking::Full) => {}
            (Hook::Entry, Hooking::PlainUser) => self.redirect(end, stubs::USER_ENTRY),
            (Hook::Entry, Hooking::PlainLibrary) => self.redirect(end, stubs::LIBRARY_ENTRY),
            (Hook::Exit, _) => self.redirect(end, stubs::EXIT),
        }
    }

    /// Bypasses the global offset table, through which most calls go, as a linker may ("Linker
    /// Optimization" in the System V ABI for x86-64).
    #[inline(always)]
    fn relax(&mut self, instruction: &[u8], end: usize, previous: &[u8]) -> Option<()> {
        let (slot, start): (usize, &[u8]) = match (instruction, previous) {
            // `call [rip + slot]` becomes direct.
            ([0xff, 0x15, ..], _) => (target(instruction, end), &[PADDING, CALL]),
            // `mov rax, [rip + slot]` becomes `lea`.
            ([0x48, 0x8b, 0x05, ..], _) => (target(instruction, end), &[0x48, 0x8d, 0x05]),
            // With a `call rax` after it, both become one call. No jump leads between them, since
            // unoptimised code keeps no register across a jump.
            ([0xff, 0xd0], [0x48, 0x8b, 0x05, ..]) => (
                target(previous, end - 2),
                &[PADDING, PADDING, PADDING, PADDING, CALL],
            ),
            _ => return None,
        };
        let offset = slot.checked_sub(self.constants.as_ptr() as usize)?;
        let value = isize::from_le_bytes(*self.constants.get(offset..)?.first_chunk()?);
        let distance = i32::try_from(value.wrapping_sub(end as isize)).ok()?;
        self.write(end - size_of_val(&distance), start);
        self.write(end, &distance.to_le_bytes());
        Some(())
    }

    fn redirect(&mut self, end: usize, stub: usize) {
        if let Ok(distance) = i32::try_from((self.stubs + stub) as isize - end as isize) {
            self.write(end, &distance.to_le_bytes());
        }
    }

    fn write(&mut self, end: usize, bytes: &[u8]) {
        let end = end - self.start;
        self.copy[end - bytes.len()..end].copy_from_slice(bytes);
    }

    /// Returns the hook to which an entry of the procedure linkage table leads.
    fn hook_at(&mut self, entry: usize) -> Option<Hook> {
        if (self.symbols.start..self.symbols.end()).contains(&entry) {
            return None;
        }
        if let Some((_, hook)) = self.known.iter().flatten().find(|(at, _)| *at == entry) {
            return Some(*hook);
        }
        let function = self.image.imported_function(entry)?;
        let hooks = [
            (__tsan_func_entry as *const (), Hook::Entry),
            (__tsan_func_exit as *const (), Hook::Exit),
            (__sanitizer_cov_trace_pc as *const (), Hook::Coverage),
        ];
        let (_, hook) = hooks.into_iter().find(|(at, _)| *at as usize == function)?;
        self.known[hook as usize] = Some((entry, hook));
        Some(hook)
    }
}

impl Image {
    fn of_executable() -> Option<Image> {
        let (base, headers) = super::linux::process::segments()?;
        Some(Image { base, headers })
    }

    /// Returns the bytes at these addresses, if a readable segment has them.
    fn bytes(&self, range: Range<usize>) -> Option<&'static [u8]> {
        self.headers.iter().find(|header| {
            let start = self.base + header.p_vaddr as usize;
            header.p_type == c::PT_LOAD
                && header.p_flags & c::PF_R != 0
                && start <= range.start
                && range.end <= start + header.p_memsz as usize
        })?;
        // SAFETY: the memory is mapped, and the test's code has not begun to change it.
        Some(unsafe { std::slice::from_raw_parts(range.start as *const u8, range.len()) })
    }

    fn constants(&self) -> Option<&'static [u8]> {
        let header = self
            .headers
            .iter()
            .find(|header| header.p_type == c::PT_GNU_RELRO)?;
        let start = self.base + header.p_vaddr as usize;
        self.bytes(start..start + header.p_filesz as usize)
    }

    /// Follows the indirect jump in an entry of the procedure linkage table. Rust links with `-z now`,
    /// so its target is bound already.
    fn imported_function(&self, entry: usize) -> Option<usize> {
        let mut code = self.bytes(entry..entry.checked_add(PLT_ENTRY_BYTES)?)?;
        loop {
            let (instruction, rest) = code.split_at(instruction_length(code)?);
            if let [0xff, 0x25, ..] | [0xf2, 0xff, 0x25, ..] = instruction {
                let slot = target(instruction, rest.as_ptr() as usize);
                let word = self.bytes(slot..slot.checked_add(size_of::<usize>())?)?;
                return Some(usize::from_le_bytes(word.try_into().ok()?));
            }
            code = rest;
        }
    }
}

/// Returns the address that the last four bytes of an instruction name, relative to its `end`.
fn target(instruction: &[u8], end: usize) -> usize {
    let distance = instruction.last_chunk().copied().unwrap_or_default();
    end.wrapping_add_signed(i32::from_le_bytes(distance) as isize)
}
