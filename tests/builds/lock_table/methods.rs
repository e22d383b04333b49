//! The acquiring methods of the lock libraries, read from their sources.

use std::path::Path;

use cargo_metadata::MetadataCommand;
use syn::{GenericArgument, ImplItem, Item, PathArguments, ReturnType, Type, Visibility};

/// The stable methods of `std`, whose source is an optional part of a toolchain.
const STD: &str = "
impl Mutex {
    pub fn lock(&self) -> Result<MutexGuard> {}
    pub fn try_lock(&self) -> Result<MutexGuard> {}
}
impl RwLock {
    pub fn read(&self) -> Result<RwLockReadGuard> {}
    pub fn try_read(&self) -> Result<RwLockReadGuard> {}
    pub fn write(&self) -> Result<RwLockWriteGuard> {}
    pub fn try_write(&self) -> Result<RwLockWriteGuard> {}
}
impl RwLockWriteGuard {
    pub fn downgrade(s: Self) -> RwLockReadGuard {}
}";

const FILES: [(&str, &str); 8] = [
    ("lock_api", "src/mutex.rs"),
    ("lock_api", "src/remutex.rs"),
    ("lock_api", "src/rwlock.rs"),
    ("tokio", "src/sync/mutex.rs"),
    ("tokio", "src/sync/rwlock.rs"),
    ("tokio", "src/sync/rwlock/write_guard.rs"),
    ("tokio", "src/sync/rwlock/owned_write_guard.rs"),
    ("tokio", "src/sync/semaphore.rs"),
];

/// The methods that run an initialiser or wait for one. No guard shows that in their signatures.
#[rustfmt::skip]
const CELLS: [(&str, &str, &str, &str); 9] = [
    ("std", "Once", "call_once", "(|| {$body})"),
    ("std", "Once", "call_once_force", "(|_| {$body})"),
    ("std", "Once", "wait", "()"),
    ("std", "Once", "wait_force", "()"),
    ("std", "OnceLock", "get_or_init", "(|| {$body})"),
    ("std", "OnceLock", "set", "(())"),
    ("std", "OnceLock", "wait", "()"),
    ("tokio", "OnceCell", "get_or_init", "(|| async {$body}).await"),
    ("tokio", "OnceCell", "get_or_try_init", "(|| async {$body Ok::<(), ()>(()) }).await"),
];

/// A method that takes a lock, or changes the way in which it is held.
pub(super) struct Method {
    pub(super) library: &'static str,
    /// The type that declares the method.
    pub(super) owner: String,
    pub(super) name: String,
    /// The type of the lock.
    pub(super) lock: String,
    /// The type of the guard that the method returns.
    guard: Option<String>,
    /// Statements that call the method on `$lock`, and run `$body` while it is held. `$unwrap`
    /// follows a result that may be a failure.
    pub(super) template: String,
}

impl Method {
    /// Returns `true` if the method waits for the lock as long as it takes.
    pub(super) fn waits(&self) -> bool {
        !self.name.starts_with("try_") && (self.owner == self.lock || self.upgrades())
    }

    /// Returns `true` if the method fails when the lock stays taken.
    pub(super) fn gives_up(&self) -> bool {
        self.name.starts_with("try_") && !self.name.contains("downgrade")
    }

    pub(super) fn upgrades(&self) -> bool {
        self.name.contains("upgrade")
    }

    pub(super) fn is_async(&self) -> bool {
        self.library == "tokio" && !self.name.starts_with("blocking_")
    }

    pub(super) fn is_of_cell(&self) -> bool {
        self.lock.starts_with("Once")
    }
}

/// Returns the methods of the releases that the package of `manifest` depends on.
pub(super) fn methods(manifest: &Path) -> Vec<Method> {
    let metadata = MetadataCommand::new()
        .manifest_path(manifest)
        .other_options(["--locked".to_owned()])
        .exec()
        .unwrap();

    let mut methods = Vec::new();
    read_file(&mut methods, "std", STD);
    for (library, file) in FILES {
        let mut packages = metadata.packages.iter();
        let package = packages.find(|package| package.name.as_str() == library);
        let path = package.unwrap().manifest_path.with_file_name(file);
        read_file(
            &mut methods,
            library,
            &std::fs::read_to_string(path).unwrap(),
        );
    }
    for (library, owner, name, arguments) in CELLS {
        methods.push(Method {
            library,
            owner: owner.to_owned(),
            name: name.to_owned(),
            lock: owner.to_owned(),
            guard: None,
            template: format!("let _ = $lock.{name}{arguments};"),
        });
    }
    methods
}

/// Returns the module that exports a library's locks.
pub(super) fn module_of(library: &str) -> String {
    match library {
        "lock_api" => "parking_lot".to_owned(),
        _ => format!("{library}::sync"),
    }
}

fn read_file(methods: &mut Vec<Method>, library: &'static str, source: &str) {
    let n_before = methods.len();
    for item in syn::parse_file(source).unwrap().items {
        let Item::Impl(block) = item else { continue };
        let owner = names_in(&block.self_ty).remove(0);
        for item in block.items {
            if let ImplItem::Fn(function) = item
                && matches!(function.vis, Visibility::Public(_))
            {
                let method = read_method(methods, library, &owner, &function.sig);
                methods.extend(method);
            }
        }
    }
    assert!(methods.len() > n_before, "a file of {library} has no lock");
}

fn read_method(
    earlier: &[Method],
    library: &'static str,
    owner: &str,
    signature: &syn::Signature,
) -> Option<Method> {
    let name = signature.ident.to_string();
    let output = match &signature.output {
        ReturnType::Type(_, output) => names_in(output),
        ReturnType::Default => Vec::new(),
    };
    let guard = output.iter().find(|name| is_guard(name)).cloned();
    let arguments = arguments_of(&name);
    let mut suffix = String::new();
    if signature.asyncness.is_some() {
        suffix += ".await";
    }
    if matches!(
        output.first().map(String::as_str),
        Some("Option" | "Result")
    ) {
        suffix += "$unwrap";
    }

    let mut lock = owner;
    let mut template = if is_guard(owner) {
        let relocks = name.starts_with("unlocked") || name == "bump";
        if !relocks && !name.contains("grade") {
            return None;
        }
        let first = earlier
            .iter()
            .find(|method| {
                method.library == library
                    && method.guard.as_deref() == Some(owner)
                    && method.waits()
                    && !method.name.starts_with("blocking_")
            })
            .unwrap();
        lock = &first.lock;
        let module = module_of(library);
        let receiver = if guard.is_some() {
            "guard"
        } else {
            "&mut guard"
        };
        let call =
            format!("let result = {module}::{owner}::{name}({receiver}, {arguments}){suffix};");
        first.template.replace("$body", &call)
    } else if guard.is_some() && !name.ends_with("_unchecked") {
        let receiver = if name.ends_with("_owned") {
            "$lock.clone()"
        } else {
            "$lock"
        };
        format!("let mut guard = {receiver}.{name}({arguments}){suffix};")
    } else {
        return None;
    };
    if !template.contains("$body") {
        template += "$body";
    }

    Some(Method {
        library,
        owner: owner.to_owned(),
        name,
        lock: lock.to_owned(),
        guard,
        template,
    })
}

/// Returns the arguments after the receiver. If a new method needs others, its programs do not compile.
fn arguments_of(name: &str) -> String {
    let mut arguments = Vec::new();
    for word in name.split('_') {
        match word {
            "for" => arguments.insert(0, "PAUSE"),
            "until" => arguments.insert(0, "Instant::now() + PAUSE"),
            "many" => arguments.push("1"),
            "unlocked" => arguments.push("|| ()"),
            "with" => arguments.push("|_| {$body}"),
            "map" if name.starts_with("try_") => arguments.push("|value| Some(value)"),
            "map" => arguments.push("|value| value"),
            _ => {}
        }
    }
    arguments.join(", ")
}

fn is_guard(name: &str) -> bool {
    name.ends_with("Guard") || name.ends_with("Permit")
}

/// Returns the names of a type and of its arguments, outermost first.
fn names_in(ty: &Type) -> Vec<String> {
    let Type::Path(path) = ty else {
        return Vec::new();
    };
    let segment = path.path.segments.last().unwrap();
    let mut names = vec![segment.ident.to_string()];
    if let PathArguments::AngleBracketed(arguments) = &segment.arguments {
        for argument in &arguments.args {
            if let GenericArgument::Type(inner) = argument {
                names.extend(names_in(inner));
            }
        }
    }
    names
}
