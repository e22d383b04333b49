//! Tests of the conditions that rule out a finding's path, or keep it from `deny`.

use interlock_lints::{Certainty, Level};

use crate::marked::{check, check_with_twin};
use crate::objects::findings;

/// A hall whose `touch` holds a read guard, and passes `WISH` to a function that may write.
const HALL: &str = "use parking_lot::RwLock;
enum Wish { Keep, Free }
struct Order { wish: Wish }
fn keep() -> Wish { Wish::Keep }
fn free() -> Wish { Wish::Free }
fn order(wish: Wish) -> Order { Order { wish } }
fn either(n: u8) -> Wish { if n > 1 { return free(); } keep() }
pub struct Hall { seats: RwLock<u8> }
impl Hall {
    fn grant(&self, wish: Wish) { GRANT }
    pub fn touch(&self) { let seats = self.seats.read(); self.grant(WISH); }
}";

const IF_FREE: &str = "if let Wish::Free = wish { self.seats.write(); }";

fn levels(text: &str) -> Vec<Level> {
    findings(text).iter().map(|finding| finding.level).collect()
}

fn hall(grant: &str, wish: &str) -> String {
    HALL.replace("GRANT", grant).replace("WISH", wish)
}

#[test]
fn a_variant_is_followed_into_the_function_that_makes_it() {
    for grant in [
        IF_FREE,
        "match wish { Wish::Keep => {} _ => drop(self.seats.write()) }",
        "match wish { Wish::Keep => return, Wish::Free => {} } self.seats.write();",
        "let Wish::Free = wish else { return }; self.seats.write();",
        "if matches!(wish, Wish::Keep) { return; } self.seats.write();",
    ] {
        assert_eq!(levels(&hall(grant, "order(keep()).wish")), [], "{grant}");
        assert_eq!(
            levels(&hall(grant, "order(free()).wish")),
            [Level::Deny],
            "{grant}"
        );
    }
}

#[test]
fn a_lazy_accessor_is_not_known_to_fill_its_cache_twice() {
    let text = "use std::cell::{Ref, RefCell};
    pub struct Book { index: RefCell<Option<u8>> }
    impl Book {
        fn index(&self) -> Ref<'_, Option<u8>> {
            if self.index.borrow().is_none() { *self.index.borrow_mut() = Some(1); }
            self.index.borrow()
        }
        pub fn compare(&self) { let first = FIRST; self.index(); }
    }";
    assert_eq!(
        levels(&text.replace("FIRST", "self.index()")),
        [Level::Warn]
    );
    assert_eq!(
        levels(&text.replace("FIRST", "self.index.borrow()")),
        [Level::Deny]
    );
}

#[test]
fn a_test_of_a_value_that_the_caller_builds_is_undecided() {
    let grant = "let is_free = wish.is_free(); if is_free { self.seats.write(); }";
    let test = "impl Wish { fn is_free(&self) -> bool { matches!(self, Wish::Free) } }";
    assert_eq!(levels(&(hall(grant, "keep()") + test)), [Level::Warn]);
    let given = hall(grant, "wish").replace("touch(&self", "touch(&self, wish: Wish");
    assert_eq!(levels(&(given + test)), [Level::Deny]);
}

#[test]
fn an_undecided_condition_is_named() {
    for wish in ["either(*seats)", "other::wish()"] {
        let found = findings(&hall(IF_FREE, wish));
        let condition = Certainty::Assumed("`wish` can be `Free` for this caller".to_owned());
        assert_eq!(
            (found[0].level, &found[0].certainty),
            (Level::Warn, &condition)
        );
    }
}

#[test]
fn an_impossible_path_does_not_hide_another_to_the_same_lock() {
    let grant = format!("{IF_FREE} if let Wish::Keep = wish {{ self.seats.write(); }}");
    assert_eq!(levels(&hall(&grant, "keep()")), [Level::Deny]);
}

#[test]
fn a_parameter_that_changes_rules_nothing_out() {
    let text = hall(&format!("wish = free(); {IF_FREE}"), "keep()");
    assert_eq!(
        levels(&text.replace("&self, wish", "&self, mut wish")),
        [Level::Warn]
    );
}

#[test]
fn a_variant_that_nothing_builds_is_not_taken() {
    let text = hall(IF_FREE, "other::pass(keep())").replace("{ Wish::Free }", "{ keep() }");
    assert_eq!(levels(&text), []);
    assert_eq!(levels(&text.replace("enum", "pub enum")), [Level::Warn]);
    assert_eq!(
        levels(&text.replace("enum", "#[derive(Deserialize)] enum")),
        [Level::Warn]
    );
    assert_eq!(
        levels(&format!("{text} const LAST: Wish = Wish::Free;")),
        [Level::Warn]
    );
}

#[test]
fn a_key_that_was_just_found_takes_the_fast_path() {
    check_with_twin(
        "reentrant-lock",
        "pub struct Inn { rooms: parking_lot::RwLock<std::collections::HashMap<u8, u8>> }
impl Inn {
    fn open(&self, id: u8) {
        if self.rooms.read().contains_key(&id) { return; }
        self.rooms.write().insert(id, 0); //~ warn
    }
    pub fn bill(&self, id: u8, other: u8) {
        let rooms = self.rooms.read();
        if let Some(room) = rooms.get(&id) { self.open(other); }
    }
}",
        ("open(other)", "open(id)"),
    );
}

#[test]
fn a_receiver_selects_its_implementation() {
    check_with_twin("guard-across-await",
        "pub trait Source { fn fetch(&self); }
pub struct Near;
impl Source for Near { fn fetch(&self) {} }
pub struct Far;
impl Source for Far { fn fetch(&self) { futures::executor::block_on(async { other::io().await }) } } //~ warn
pub struct Twice<S>(S);
impl<S: Source> Source for Twice<S> { fn fetch(&self) { self.0.fetch() } }
fn source() -> impl Source { Twice(Far) }
pub async fn ask(m: &parking_lot::Mutex<u8>) { let g = m.lock(); source().fetch(); }", ("Twice(Far)", "Twice(Near)"));
}

const TANKS: &str = "use parking_lot::{Mutex, RwLock};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
pub struct Tanks { a: Mutex<u8>, b: Mutex<u8>, begun: AtomicBool, ready: AtomicBool }
";

#[test]
fn a_gate_around_a_closure_counts() {
    let text = "fn visit(all: &RwLock<Tanks>, job: impl FnOnce(&Tanks)) { let tanks = all.read(); job(&tanks) }
pub struct Boiler(RwLock<Tanks>);
pub fn pour(x: &Boiler) { visit(&x.0, |t| { let a = t.a.lock(); t.b.lock(); }) } //~ warn
pub fn drain(x: &Boiler) { visit(&x.0, |t| { let b = t.b.lock(); t.a.lock(); }) }";
    check_with_twin(
        "lock-order-inversion",
        &format!("{TANKS}{text}"),
        ("read()", "write()"),
    );
}

#[test]
fn a_flag_that_is_set_once_orders_two_parties() {
    let text = "impl Tanks {
    pub fn fill(&self) {
        if self.begun.swap(true, SeqCst) { return; }
        let a = self.a.lock(); self.b.lock(); //~ warn
        self.ready.store(true, SeqCst);
    }
    pub fn look(&self) { if self.ready.load(SeqCst) { let b = self.b.lock(); self.a.lock(); } }
    pub fn reset(&self) { RESET; }
}";
    for reset in [
        "self.begun.store(false, SeqCst)",
        "self.ready.swap(true, SeqCst)",
    ] {
        check_with_twin(
            "lock-order-inversion",
            &format!("{TANKS}{}", text.replace("RESET", reset)),
            (reset, ""),
        );
    }
}

#[test]
fn the_distance_of_a_party_from_its_thread_does_not_count() {
    let text = format!(
        "{TANKS}pub fn pour(t: &Tanks) {{ let a = t.a.lock(); t.b.lock(); }}
fn drain(t: &Tanks) {{ let b = t.b.lock(); t.a.lock(); }}
fn one(t: &Tanks) {{ drain(t) }} fn two(t: &Tanks) {{ one(t) }}"
    );
    assert_eq!(levels(&text), [Level::Deny]);
    assert_eq!(
        levels(&format!("{text} pub fn three(t: &Tanks) {{ two(t) }}")),
        [Level::Deny]
    );
    assert_eq!(
        levels(
            &text
                .replace("fn two", "#[allow(dead_code)] fn two")
                .replace("pub fn pour", "#[allow(dead_code)] fn pour")
        ),
        [Level::Note]
    );
}

#[test]
fn a_long_path_with_a_branch_is_a_warning() {
    let calls =
        String::from_iter((0..6).map(|n| format!("fn f{n}(t: &Tanks) {{ f{}(t) }}\n", n + 1)));
    let text = format!(
        "{TANKS}{calls}pub fn top(t: &Tanks) {{ let a = t.a.lock(); f0(t) }} fn f6(t: &Tanks)"
    );
    assert_eq!(levels(&format!("{text} {{ t.a.lock(); }}")), [Level::Deny]);
    assert_eq!(
        levels(&format!("{text} {{ if other::rare() {{ t.a.lock(); }} }}")),
        [Level::Warn]
    );
}

#[test]
fn an_object_that_a_callee_has_not_shared_yet_blocks_nobody() {
    let text = "use std::sync::Arc; use parking_lot::Mutex;
pub struct Book { page: Mutex<u8> }
pub struct Office { slot: Mutex<Arc<Book>> }
fn fresh() -> Arc<Book> { let book = Arc::new(Book { page: Mutex::new(0) }); SHARE; book.page.lock(); book }
pub fn open(o: &Office) { let mut slot = o.slot.lock(); *slot = fresh(); }
pub fn enter(o: &Office, book: &Book) { let page = book.page.lock(); o.slot.lock(); }";
    check("lock-order-inversion", &text.replace("SHARE", ""));
    assert_eq!(
        levels(&text.replace("SHARE", "other::keep(book.clone())")).len(),
        1
    );
}

#[test]
fn a_lock_that_is_only_lent_has_no_writer_yet() {
    check_with_twin("recursive-read", "use std::sync::Arc; use parking_lot::RwLock;
pub struct Radio { dial: Arc<RwLock<u8>> }
fn tune(dial: &Arc<RwLock<u8>>) -> Radio { let a = dial.read(); dial.read(); Radio { dial: dial.clone() } } //~ warn
pub fn build() -> Radio { let dial = Arc::new(RwLock::new(1)); other::keep(dial.clone()); tune(&dial) }
pub fn turn(radio: &Radio) { radio.dial.write(); }", ("other::keep(dial.clone());", ""));
}

#[test]
fn a_public_variant_that_no_stored_value_has_is_a_note() {
    let text = "pub enum Store { Near, Far }
static SEATS: parking_lot::Mutex<u8> = parking_lot::Mutex::new(0);
impl Store { fn sync(&self) { if let Store::Far = self { SEATS.lock(); } } }
fn stores() -> Vec<Store> { vec![Store::Near] }
pub fn touch() { let seats = SEATS.lock(); for store in stores() { store.sync(); } }";
    assert_eq!(levels(text), [Level::Note]);
    assert_eq!(
        levels(&text.replace("let Store::", "let other::Place::")),
        [Level::Deny]
    );
}

#[test]
fn a_test_of_a_constant_argument_is_a_condition() {
    let grant = "if other::is_free(wish) { self.seats.write(); }";
    assert_eq!(levels(&hall(grant, "Wish::Keep")), [Level::Warn]);
    let numbered = |wish| {
        hall("if wish == 2 { self.seats.write(); }", wish)
            .replace("self, wish: Wish", "self, wish: u8")
    };
    assert_eq!(levels(&numbered("2")), [Level::Deny]);
    assert_eq!(levels(&numbered("3")), []);
}

#[test]
fn a_second_implementation_is_tried() {
    let text = "pub trait Hook { fn run(&self, t: &Tanks); } pub struct One; pub struct Two;
fn hit(t: &Tanks) { t.a.lock(); }
impl Hook for One { fn run(&self, t: &Tanks) { hit(t) } }
impl Hook for Two { fn run(&self, t: &Tanks) { hit(t) } }
pub fn top(t: &Tanks) { let a = t.a.lock(); let hook: &dyn Hook = &Two; hook.run(t) }";
    assert_eq!(levels(&format!("{TANKS}{text}")), [Level::Warn]);
}

#[test]
fn a_callee_may_share_a_pointer_that_it_borrows() {
    let text = "use std::sync::Arc;
fn start(t: &Arc<Tanks>) { let t = t.clone(); std::thread::spawn(move || { let b = t.b.lock(); t.a.lock(); }); }
fn pour(t: &Arc<Tanks>) { let a = t.a.lock(); t.b.lock(); } //~ warn
fn main() { let t = Arc::new(Tanks { ..other::rest() }); start(&t); pour(&t); }";
    check_with_twin(
        "lock-order-inversion",
        &format!("{TANKS}{text}"),
        ("start(&t); pour(&t);", "pour(&t); start(&t);"),
    );
}

/// `reload` holds the printers while it runs `CODE`, and `apply` locks them for a plan with a printer.
const OFFICE: &str = "use std::env;
#[derive(Deserialize)]
pub struct Plan { printer: Option<String> }
static PRINTERS: parking_lot::Mutex<u8> = parking_lot::Mutex::new(0);
fn apply(plan: &Plan) { if let Some(name) = &plan.printer { PRINTERS.lock(); } }
fn read() -> other::Result<Vec<Plan>> { Ok(serde_json::from_str(&std::fs::read_to_string(other::PATH)?)?) }
pub fn reload(given: &[Plan], word: &str, known: &other::Map) -> other::Result<()> {
    let printers = PRINTERS.lock();
    CODE;
    Ok(())
}";

#[test]
fn a_setting_from_the_input_can_have_any_variant() {
    for code in [
        "let plans: Vec<Plan> = env::args().map(|word| Plan { printer: word.strip_prefix('+').map(String::from) }).collect();
        for plan in &plans { apply(plan) }",
        "apply(&Plan { printer: env::var(other::KEY).ok() })",
        "apply(&Plan { printer: word.strip_prefix('+').map(String::from) })",
        "apply(&Plan { printer: if env::args().any(|word| word == other::FLAG) { Some(other::name()) } else { None } })",
        "for plan in read()? { apply(&plan) }",
        "let plans = read(); if let Ok(plans) = plans { for plan in &plans { apply(plan) } }",
        "apply(&Plan::parse())",
        "for plan in given.iter() { apply(plan) }",
    ] {
        assert_eq!(levels(&OFFICE.replace("CODE", code)), [Level::Deny], "{code}");
    }
}

#[test]
fn a_setting_that_the_caller_may_fix_stays_undecided() {
    for code in [
        "for plan in env::args().map(|word| Plan { printer: None }) { apply(&plan) }",
        "apply(&env::args().map(other::plan).next().unwrap())",
        "apply(&Plan { printer: other::DEFAULT.strip_prefix('+').map(String::from) })",
        "apply(&Plan { printer: known.get(1).cloned() })",
        "apply(&Plan { printer: if other::is_set() { env::var(other::KEY).ok() } else { None } })",
        "for mut plan in read()? { plan.forget_printer(); apply(&plan) }",
        "for plan in given.iter().filter(|plan| plan.is_local()) { apply(plan) }",
        "for plan in given { let is_local = plan.is_local(); if is_local { apply(plan) } }",
    ] {
        assert_eq!(
            levels(&OFFICE.replace("CODE", code)),
            [Level::Warn],
            "{code}"
        );
    }
}

#[test]
fn a_setting_that_a_caller_passes_or_a_function_rejects_stays_undecided() {
    let called = OFFICE.replace("CODE", "for plan in given.iter() { apply(plan) }")
        + "pub fn start() { reload(&[Plan { printer: None }], other::WORD, &other::map()); }";
    assert_eq!(levels(&called), [Level::Warn]);

    let validated = OFFICE.replace(
        "CODE",
        "for plan in read()? { validate(&plan)?; apply(&plan) }",
    ) + "fn validate(plan: &Plan) -> other::Result<()> { other::ensure(plan.printer.is_none()) }";
    assert_eq!(levels(&validated), [Level::Warn]);
}
