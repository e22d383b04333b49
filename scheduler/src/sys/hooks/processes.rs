//! The hooks that start processes and programs. Each hands them to the tracer, which redirects their paths.

use std::ffi::{c_char, c_int, c_void};

use super::original::{Original, c_string};
use super::traps;
use crate::execution::with;
use crate::sys::footprint::c::E2BIG;
use crate::sys::linux::c::{pid_t, posix_spawn_file_actions_t, posix_spawnattr_t};
use crate::sys::linux::kernel;
use crate::sys::redirect::{self, in_traced_thread};
use crate::sys::running;

type Name = *const c_char;
type Actions = *const posix_spawn_file_actions_t;
type Attributes = *const posix_spawnattr_t;
type Words = *const *mut c_char;

/// Lifts the restrictions of the calling thread that a new process would inherit.
pub(super) extern "C" fn prepare_process() {
    running::use_kernel_threads();
    if with(|execution, me| execution.start_child(me)).is_some() {
        traps::allow_processor_clock();
        kernel::allow_all_processors();
    }
}

/// Defines hooks that pass a call of their original to `$wrapper`.
macro_rules! wrapped {
    ($wrapper:ident: $($($name:ident)|+: $parameters:tt -> $result:ty;)*) => {
        $($(wrapped!(@ $wrapper $name $parameters -> $result);)+)*
    };
    (@ $wrapper:ident $name:ident($($parameter:ident: $type:ty),*) -> $result:ty) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> $result {
            static ORIGINAL: Original = Original::new(c_string(concat!(stringify!($name), "\0")));
            // SAFETY: the original has this signature, and the caller guarantees the arguments.
            unsafe {
                let original = ORIGINAL.get::<unsafe extern "C" fn($($type),*) -> $result>();
                $wrapper(|| original($($parameter),*))
            }
        }
    };
}

// These start a process without running the handlers of a fork.
wrapped! { spawn:
    posix_spawn | posix_spawnp: (process: *mut pid_t, program: Name, actions: Actions, attributes: Attributes, arguments: Words, environment: Words) -> c_int;
    popen: (command: Name, mode: Name) -> *mut c_void;
    system: (command: Name) -> c_int;
}

// These replace the test's own program, or that of a child which a raw `clone` has made.
wrapped! { in_traced_thread:
    execv | execvp: (program: Name, arguments: Words) -> c_int;
    execve | execvpe: (program: Name, arguments: Words, environment: Words) -> c_int;
    fexecve: (program: c_int, arguments: Words, environment: Words) -> c_int;
    execveat: (directory: c_int, program: Name, arguments: Words, environment: Words, flags: c_int) -> c_int;
}

/// Defines the hooks of the variadic forms. Both processors pass their pointers like fixed parameters, so a hook
/// takes more than a caller gives, and passes all on.
macro_rules! listed {
    ($($name:ident)|+: $words:tt) => {
        $(listed!(@ $name $words);)+
    };
    (@ $name:ident [$($word:ident)*]) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(program: Name, $($word: Name),*) -> c_int {
            static ORIGINAL: Original = Original::new(c_string(concat!(stringify!($name), "\0")));
            // The environment of `execle` follows the end of the list.
            let [list @ .., _] = [$($word),*];
            if !list.contains(&std::ptr::null()) {
                kernel::Errno(E2BIG).set_last();
                return -1;
            }
            // SAFETY: the original has this signature, and reads only the words that the caller has given.
            unsafe {
                let original = ORIGINAL.get::<unsafe extern "C" fn(Name, ...) -> c_int>();
                in_traced_thread(|| original(program, $($word),*))
            }
        }
    };
}

listed! { execl | execlp | execle: [a b c d e f g h i j k l m n o p q r s t u v w x y z] }

/// Starts a process as `fork` does, with its handlers, which have it traced from its birth.
#[unsafe(no_mangle)]
unsafe extern "C" fn vfork() -> pid_t {
    // SAFETY: POSIX allows this implementation, and the child may do less than that of a fork.
    unsafe { crate::sys::linux::c::fork() }
}

fn spawn<T>(original: impl FnOnce() -> T) -> T {
    prepare_process();
    redirect::note_spawn();
    in_traced_thread(original)
}
