//! Tests of `graph --held-at`.

use interlock_source::{Edition, FileId, Held, Sources, Workspace};

use super::source;
use crate::harness::{Scratch, interlock_in};
use crate::validation::{closed, validate};

/// Checks each line that ends in `//=` and the expected guards: `a` if the function holds the lock
/// on every path, `a?` on some, `+a` if it does later in the line, `^a` if a caller holds it, `^a~` if
/// that needs an assumption, and `given` for a guard that the caller passed.
#[track_caller]
fn check(methods: &str) {
    let text = source(methods);
    let workspace = Workspace::analyse(Sources::of_text("sample", Edition::E2021, &text));
    let name = |held: &Held| {
        let class = held.acquisition.lock.class.to_string();
        class.replace("sample::S::", "") + if held.must { "" } else { "?" }
    };

    let mut wrong = Vec::new();
    for (line, code) in (1..).zip(text.lines()) {
        let Some((_, expected)) = code.split_once("//=") else {
            continue;
        };
        let answer = workspace.held_at(FileId(0), line, None).unwrap().remove(0);
        let mut found: Vec<String> = answer.own.iter().map(name).collect();
        found.extend(answer.given.iter().map(|_| "given".to_owned()));
        found.extend(answer.later.iter().map(|it| format!("+{}", name(it))));
        found.extend(answer.by_callers.iter().map(|it| {
            let doubt = if it.assumption.is_some() { "~" } else { "" };
            format!("^{}{doubt}", name(&it.held))
        }));
        if found.join(" ") != expected.trim() {
            wrong.push(format!("{code}: {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_line_of_a_body_has_its_guards() {
    check(
        "pub fn f(&self, n: u8) {                  //=
    let a = self.a.lock().unwrap();                 //= +a
    let mut x = 1;                                  //= a
    {                                               //= a
        let _b = self.b.lock().unwrap();            //= a +b
                                                    //= a b
    }                                               //= a b
    // The block has ended.                         //= a
    if n > 1 {                                      //= a
        drop(a);                                    //= a
        x += 1;                                     //=
    } else {                                        //= +a
        x += 2;                                     //= a
    }                                               //= a
    x += *self.c.lock().unwrap();                   //= a? +c
                                                    //= a?
}                                                   //= a?
",
    );
}

#[test]
fn a_line_behind_a_constant_condition_has_an_answer() {
    check(
        "pub fn f(&self) {
    let _a = self.a.lock();
    debug_assert!(false);
    if false {                                      //= a
        let _n = 1;                                 //= a
    }
}
",
    );
}

#[test]
fn temporaries_live_through_their_construct() {
    check(
        "pub fn f(&self) {
    match *self.a.lock().unwrap() {                 //= +a
        0 => {                                      //= a
            let _b = self.b.lock();                 //= a +b
        }                                           //= a b
        // Another arm.                             //= a
        _ => (),                                    //= a
    }                                               //= a
    let n = self                                    //=
        .b                                          //=
        .lock()                                     //= +b
        .unwrap()                                   //= b
        .pow(                                       //= b
            2,                                      //= b
        );                                          //= b
    *self.a.lock().unwrap() =                       //= +b +a
        *self.b.lock().unwrap();                    //= +b
    while *self.c.lock().unwrap() > n {             //= +c
        let _n = n;                                 //=
    }
    for _ in 0..*self.c.lock().unwrap() {           //= +c
        println!(                                   //= c
            \"{}\",                                 //= c
            self.a.lock().unwrap(),                 //= c +a
        );
    }                                               //= c
}                                                   //=
",
    );
}

#[test]
fn callers_hold_their_guards_through_calls_and_closures() {
    check(
        "pub fn top(&self) {
    let _a = self.a.lock();
    self.middle();
    std::thread::spawn(|| {
        let _n = 1;                                 //=
    });
}
fn middle(&self) {
    drop(self.c.lock());                            //= +c ^a
    self.with_b(|| {
        self.leaf();                                //= ^b ^a
    });
}
fn with_b(&self, work: impl FnOnce()) { let _b = self.b.lock(); work() }
fn leaf(&self) {
    self.leaf()                                     //= ^b ^a
}
",
    );
}

#[test]
fn a_passed_guard_is_held_until_the_callee_drops_it() {
    check(
        "pub fn top(&self) { self.take(self.a.lock().unwrap()) }
fn take(&self, guard: std::sync::MutexGuard<'_, u8>) {
    let _n = 1;                                     //= given ^a
    self.early();
    drop(guard);
    let _n = 2;                                     //=
    self.late();
}
fn early(&self) {}                                  //= ^a~
fn late(&self) {}                                   //=
pub fn relay(&self) { self.hand_on(self.b.lock().unwrap()) }
fn hand_on(&self, guard: std::sync::MutexGuard<'_, u8>) { self.last(guard) }
fn last(&self, _guard: std::sync::MutexGuard<'_, u8>) {
    let _n = 1;                                     //= given ^b~
}
pub fn pair(&self) { Self::both(&self.b, &self.c) }
fn both(one: &Mutex<u8>, other: &Mutex<u8>) {
    let _n = 1;                                     //=
    let (_one, _other) = (one.lock(), other.lock());
}
",
    );
}

#[test]
fn a_call_through_a_trait_is_an_assumption() {
    check(
        "pub fn top(&self, it: &dyn Step) { let _a = self.a.lock(); it.step() } }
pub trait Step { fn step(&self); }
impl Step for u8 { fn step(&self) {} }
impl Step for S {
    fn step(&self) {}                               //= ^a~
",
    );
}

const FILE: &str = "pub fn outer(&self) { let first = self.a.lock(); self.inner() }
fn inner(&self) {
    let second = self.d.read(); let _n = 1;
    #[cfg(feature = \"x\")]
    let _n = 2;
    return;
    let _n = 3;
}
#[cfg(test)]
fn tested(&self) {}
";

const ANSWER: &str = "src/lib.rs:5:33, in `sample::S::inner`

held by the function:
  `sample::S::d` in `second`, on every path
    src/lib.rs:5:25: acquires `sample::S::d` (shared)

held by callers:
  `sample::S::a` in `first` of `sample::S::outer`, on every path to its call
    src/lib.rs:3:42: acquires `sample::S::a` (exclusive)
    src/lib.rs:3:55: calls `sample::S::inner`
";

#[test]
fn the_answer_names_variables_places_and_calls() {
    let scratch = Scratch::new("held-at-answer");
    scratch.package(&source(FILE));
    let absolute = scratch.0.join("src/lib.rs").display().to_string();
    for file in ["src/lib.rs", "lib.rs", "../src/./lib.rs", &absolute] {
        let arguments = ["graph", "--held-at", &format!("{file}:5:33")];
        assert_eq!(interlock_in(&scratch.0.join("src"), &arguments).out, ANSWER);
    }

    let run = scratch.run(&["graph", "--held-at", "lib.rs:5", "--format", "json"]);
    validate(closed("held-at-1.json"), &run.out).unwrap();
    let document: serde_json::Value = serde_json::from_str(&run.out).unwrap();
    let answer = &document["answers"][0];
    assert_eq!(answer["later"][0]["variable"], "second");
    assert_eq!(answer["callers"][0]["guard"]["lock"], "sample::S::a");
}

#[test]
fn a_line_without_an_answer_names_the_cause() {
    let scratch = Scratch::new("held-at-causes");
    scratch
        .package(&source(FILE))
        .write("tests/t.rs", "fn t() {}");
    let cases = [
        ("src/lib.rs:1", "in no function"),
        ("src/lib.rs:7", "`cfg(feature = \"x\")` is false"),
        ("src/lib.rs:9", "no path through `sample::S::inner`"),
        ("src/lib.rs:12", "it is test code"),
        ("src/lib.rs:99", "only 13 lines"),
        ("tests/t.rs:1", "need `--all-targets`"),
        ("src/gone.rs:1", "there is no file"),
        ("src/lib.rs", "write FILE:LINE"),
    ];
    for (at, message) in cases {
        scratch
            .run(&["graph", "--held-at", at])
            .assert_exit(2, message);
    }
    scratch
        .run(&["graph", "--held-at", "src/lib.rs:12", "--all-targets"])
        .assert_exit(0, "no call of the function is known");
}
