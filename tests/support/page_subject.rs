//! The packages whose pages and drawings are tested.

use super::harness::Scratch;

/// Source text that would end an element or an attribute, or reverse the text after it.
pub(crate) const HOSTILE: &str =
    "</script></template><img src=x onerror=\"alert('x')\"> \u{202e} <!--";

/// A cycle that can deadlock, a cycle that cannot, an edge outside both, and a lock without edges.
const BANK: &str = "\
use std::sync::Mutex;

pub struct Bank {
    accounts: Mutex<u8>,
    journal: Mutex<u8>,
    rates: Mutex<u8>,
    clock: Mutex<u8>,
    motto: Mutex<u8>,
}

impl Bank {
    pub fn transfer(&self) {
        let _accounts = self.accounts.lock().unwrap();
        self.record(); // HOSTILE
    }

    fn record(&self) {
        *self.journal.lock().unwrap() += 1;
    }

    pub fn audit(&self) {
        let _journal = self.journal.lock().unwrap();
        let _accounts = self.accounts.lock().unwrap();
    }

    pub fn tick(&self) {
        *self.motto.lock().unwrap() = 1;
        let _rates = self.rates.lock().unwrap();
        let _clock = self.clock.lock().unwrap();
    }
}

pub struct Pair {
    left: Mutex<u8>,
    right: Mutex<u8>,
}

impl Pair {
    pub fn forth(&mut self) {
        let _left = self.left.lock().unwrap();
        let _right = self.right.lock().unwrap();
    }

    pub fn back(&mut self) {
        let _right = self.right.lock().unwrap();
        let _left = self.left.lock().unwrap();
    }
}
";

/// A loop of readers that deadlocks behind a writer, and a cycle whose finding is suppressed.
pub(crate) const READERS: &str = "\
use std::sync::{Mutex, RwLock};
pub struct S { a: RwLock<u8>, b: Mutex<u8>, c: Mutex<u8>, d: Mutex<u8> }
impl S {
    pub fn ab(&self) { let _a = self.a.read(); let _b = self.b.lock(); }
    pub fn ba(&self) { let _b = self.b.lock(); let _a = self.a.read(); }
    pub fn a(&self) { let _a = self.a.write(); }
    pub fn cd(&self) {
        let _c = self.c.lock();
        // interlock: allow(lock-order-inversion): known
        let _d = self.d.lock();
    }
    pub fn dc(&self) { let _d = self.d.lock(); let _c = self.c.lock(); }
}
";

/// Writes the bank, with hostile text in its source and, where possible, in its file's name.
pub(crate) fn bank(name: &str) -> Scratch {
    let file = if cfg!(unix) {
        "<img src=x>'&.rs"
    } else {
        "bank.rs"
    };
    let scratch = Scratch::new(&format!("page-{name}"));
    scratch
        .package(&format!("#[path = \"{file}\"]\npub mod bank;\n"))
        .write(&format!("src/{file}"), BANK.replace("HOSTILE", HOSTILE));
    scratch
}
