//! Tests of `reentrant-init`.

fn check(text: &str) {
    crate::marked::check(
        "reentrant-init",
        &format!("use std::sync::{{LazyLock, Once, OnceLock}};{text}"),
    );
}

#[test]
fn a_static_cell_is_reached_through_calls() {
    check(
        "static START: Once = Once::new();
        static LEVEL: OnceLock<u8> = OnceLock::new();
        static OTHER: OnceLock<u8> = OnceLock::new();
        pub fn start() { START.call_once(|| log()); } //~ warn `example::START` is needed
        fn log() { start(); other(); }
        pub fn level() -> u8 { *LEVEL.get_or_init(load) } //~ warn `example::LEVEL` is needed
        fn load() -> u8 { level() }
        pub fn other() -> u8 { *OTHER.get_or_init(|| { std::thread::spawn(|| other()); peek() }) }
        fn peek() -> u8 { OTHER.get(); peek() }",
    );
}

#[test]
fn a_cell_in_a_field_is_followed_only_on_self() {
    check(
        "pub struct Node { size: OnceLock<u8>, depth: OnceLock<u8>, width: OnceLock<u8>, next: Box<Node> }
        impl Node {
            pub fn size(&self) -> u8 { *self.size.get_or_init(|| self.measure()) } //~ warn `example::Node::size`
            fn measure(&self) -> u8 { self.size() }
            pub fn depth(&self) -> u8 { *self.depth.get_or_init(|| self.next.depth()) }
            pub fn width(&self) -> u8 { *self.width.get_or_init(|| *self.next.width.get_or_init(|| 1)) }
        }",
    );
}

#[test]
fn an_async_initialiser_runs_under_its_cell() {
    check(
        "pub struct Client { token: tokio::sync::OnceCell<u8>, key: tokio::sync::OnceCell<u8> }
        impl Client {
            pub async fn token(&self) -> u8 { *self.token.get_or_init(|| async { self.token().await }).await } //~ warn token
            pub async fn key(&self) -> u8 { *self.key.get_or_init(|| self.fetch()).await } //~ warn key
            async fn fetch(&self) -> u8 { self.key().await }
        }",
    );
}

#[test]
fn a_lazy_static_is_used_by_its_initialiser() {
    check(
        "pub struct Config(u8);
        static CONFIG: LazyLock<Config> = LazyLock::new(|| Config::load()); //~ warn `example::CONFIG`
        static NAMED: LazyLock<u8> = LazyLock::new(named); //~ warn `example::NAMED`
        static LATER: LazyLock<u8> = LazyLock::new(|| { tokio::spawn(prune()); keep(|| later()); let later = 1; later });
        impl Config { fn load() -> Config { Config(level()) } }
        fn level() -> u8 { CONFIG.0 }
        fn named() -> u8 { *NAMED }
        fn later() -> u8 { *LATER }
        async fn prune() { later(); }",
    );
}

#[test]
fn a_lazy_static_may_use_another() {
    check(
        "static FIRST: LazyLock<u8> = LazyLock::new(|| second());
        static SECOND: LazyLock<u8> = LazyLock::new(|| 1);
        fn second() -> u8 { *SECOND }",
    );
}

#[test]
fn a_future_that_is_never_polled_initialises_nothing() {
    crate::marked::check_with_twin(
        "reentrant-init",
        "static CELL: tokio::sync::OnceCell<u8> = tokio::sync::OnceCell::const_new();
        pub async fn load() {
            let first = CELL.get_or_init(|| async { *CELL.get_or_init(|| async { 1 }).await }); //~ warn CELL
            first.await;
        }",
        ("first.await;", ""),
    );
}

#[test]
fn set_waits_for_an_initialiser_but_runs_none() {
    check(
        "static CELL: OnceLock<u8> = OnceLock::new();
        pub fn load() -> u8 { *CELL.get_or_init(|| { CELL.set(1); 1 }) } //~ warn CELL
        pub fn store() { CELL.set(1 + load()); }",
    );
}

#[test]
fn a_cache_waits_only_for_the_same_key() {
    let text = "pub struct Sizes { own: moka::sync::Cache<u8, u8>, other: moka::sync::Cache<u8, u8> }
        impl Sizes {
            pub fn size(&self, key: u8) -> u8 { self.own.get_with(key, || self.load(key)) } //~ warn `self.own[..]`
            fn load(&self, mut id: u8) -> u8 { self.own.entry(id).or_insert_with(|| 1); 1 }
        }";
    for twin in [
        ("load(key)", "load(key - 1)"),
        ("self.own.entry", "id -= 1; self.own.entry"),
        ("self.own.entry", "step(&mut id); self.own.entry"),
        ("self.own.entry", "let later = || self.own.entry"),
        ("own.entry", "other.entry"),
        ("or_insert_with(||", "and_upsert_with(|_|"),
        ("|| self.load(key)", "constant(self.load(key))"),
    ] {
        crate::marked::check_with_twin("reentrant-init", text, twin);
    }
}

#[test]
fn a_recursive_load_may_compute_another_key() {
    crate::marked::check_with_twin(
        "reentrant-init",
        "pub fn depth(cache: &quick_cache::sync::Cache<String, u8>, path: &str) -> Result<u8, ()> {
            let key = path.to_owned();
            cache.get_or_insert_with(&key, || depth(cache, &key)) //~ warn `cache[..]`
        }",
        ("path.to_owned()", "parent(path)"),
    );
}

#[test]
fn a_future_initialises_an_entry() {
    crate::marked::check_with_twin(
        "reentrant-init",
        "type Cache = moka::future::Cache<u8, u8>;
        pub async fn size(cache: &Cache) -> u8 { cache.get_with(2, load(cache)).await } //~ warn `cache[..]`
        async fn load(cache: &Cache) -> u8 { cache.get_with(2, async { 1 }).await }",
        ("2, async", "3, async"),
    );
}
