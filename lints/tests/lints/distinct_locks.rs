//! Tests of locks that have one declaration and cannot be one object, or cannot be contended.

use crate::objects::check_filled;

const INVERSION: &str = "lock-order-inversion";

const SHELF: &str = "use std::sync::Arc; use parking_lot::{Mutex, MutexGuard};
pub struct Shelf<T> { items: Arc<Mutex<T>> }
impl<T> Shelf<T> { fn open(&self) -> MutexGuard<'_, T> { self.items.lock() } }
pub struct Pens; pub struct Inks;
pub struct Shop { till: Mutex<u8> }";

#[test]
fn a_generic_type_has_another_lock_for_each_type_argument() {
    let text = format!(
        "{SHELF} impl Shop {{
            pub fn sell(&self, shelf: &Shelf<FIRST>) {{ let items = shelf.open(); self.till.lock(); }}
            pub fn count<T>(&self, shelf: &Shelf<HOLE>) {{ let till = self.till.lock(); shelf.open(); }}
        }}"
    );
    for (first, fillings) in [
        ("Pens", ["Pens", "Inks"]),
        ("Pens", ["T", "u8"]),
        ("Vec<Pens>", ["Vec<T>", "Vec<Inks>"]),
    ] {
        check_filled(INVERSION, &text.replace("FIRST", first), fillings);
    }
}

#[test]
fn each_use_of_a_constant_is_a_new_lock() {
    for text in [
        "HOLE M: Mutex<u8> = Mutex::new(0); pub fn run() { let m = &M; let held = m.lock(); M.lock(); }",
        "struct Pool { free: Mutex<u8> } HOLE P: Pool = Pool { free: Mutex::new(0) };
         pub fn run() { let p = &P; let held = p.free.lock(); P.free.lock(); }",
    ] {
        let text = format!("use parking_lot::Mutex; {text}");
        check_filled("reentrant-lock", &text, ["static", "const"]);
    }
}

#[test]
fn a_constant_reference_leads_to_one_lock() {
    let text = "use parking_lot::Mutex;
        static M: Mutex<u8> = Mutex::new(0); const C: HOLE;
        pub fn run() { let c = &C; let held = c.lock(); C.lock(); }";
    let fillings = ["&Mutex<u8> = &M", "Mutex<u8> = Mutex::new(0)"];
    check_filled("reentrant-lock", text, fillings);
}

#[test]
fn make_mut_copies_the_locks_of_a_shared_value() {
    let text = "use std::{cell::RefCell, rc::Rc};
        pub fn run() {
            let first = Rc::new(RefCell::new(0)); let mut second = first.clone();
            let held = first.borrow_mut(); HOLE.borrow_mut();
        }";
    for correct in [
        "Rc::make_mut(&mut second)",
        "Rc::make_mut(&mut second); second",
    ] {
        check_filled("reentrant-lock", text, ["second", correct]);
    }
}

#[test]
fn make_mut_keeps_a_lock_behind_a_pointer() {
    let text = "use std::sync::Arc; use parking_lot::Mutex;
        #[derive(Clone)] pub struct Page { hits: Arc<Mutex<u8>> }
        pub fn run(first: Arc<Page>) {
            let mut second = first.clone();
            let held = first.hits.lock(); HOLE; Arc::make_mut(&mut second).hits.lock();
        }";
    check_filled("reentrant-lock", text, ["", "drop(held)"]);
}

#[test]
fn one_future_takes_its_new_locks_in_turn() {
    let text = "use std::sync::Arc; use parking_lot::Mutex;
        pub fn start(step: Option<u8>) {
            let left = Arc::new(Mutex::new(0));
            let right = Arc::new(Mutex::new(0));
            HOLE {
                let left = left.clone();
                let right = right.clone();
                other::launch(async move {
                    { let held = left.lock(); right.lock(); }
                    step.map(|_| { let held = right.lock(); left.lock(); });
                });
            }
        }";
    check_filled(INVERSION, text, ["for _ in 0..2", ""]);
}

#[test]
fn the_key_of_an_iterated_entry_is_present() {
    let text = "pub struct Index { hits: dashmap::DashMap<String, u8> }
        impl Index {
            fn touch(&self, page: &str) { if !self.hits.contains_key(page) { self.hits.insert(page.to_owned(), 0); } }
            pub fn touch_all(&self) { for entry in self.hits.iter() { self.touch(HOLE); } }
        }";
    let fillings = ["&entry.key().to_uppercase()", "entry.key()"];
    check_filled("dashmap-mutation-in-iteration", text, fillings);
}
