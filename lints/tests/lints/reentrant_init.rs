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
