//! Writes expressions for values of the language's and of libraries' types.

use super::kinds::Kind;
use super::values::{Writer, Written};
use crate::syntax::ir::Name;

const DEFAULT: &str = "Default::default()";

/// The only address that a trial passes. Nothing listens on port 0.
const LOOPBACK: &str = "127.0.0.1:0";

impl Writer<'_> {
    pub(super) fn library_value(&mut self, kind: &Kind) -> Written {
        Ok(match kind {
            Kind::Scalar(name) => self.scalar(name),
            Kind::Str => self.text(),
            Kind::Ref(inner) => self.reference(inner)?,
            Kind::Mut(inner) => self.mutable_reference(inner)?,
            Kind::Tuple(parts) => {
                let parts = parts.iter().map(|part| self.value(part));
                match &parts.collect::<Written<Vec<String>>>()?[..] {
                    [only] => format!("({only},)"),
                    parts => format!("({})", parts.join(", ")),
                }
            }
            Kind::Slice(item) => format!("std::array::from_fn(|_| {})", self.value(item)?),
            Kind::Callable(n_params, result) => {
                let params = vec!["_"; *n_params].join(", ");
                format!("|{params}| {}", self.value(result)?)
            }
            Kind::Future(output) => format!("async {{ {} }}", self.value(output)?),
            Kind::Dyn(chosen) => self.value(chosen)?,
            Kind::Library(path, args) => self.named_value(*path, args, kind)?,
            Kind::Own(..) => self.value(kind)?,
            Kind::Param(name) => return Err(format!("no value of `{name}` is known")),
            Kind::Unknown(what) => return Err(format!("no value of {what} is known")),
        })
    }

    /// Returns the expression that follows `&` or `&mut` in a reference to a new value.
    fn referent(&mut self, kind: &Kind) -> Written {
        match kind {
            Kind::Slice(item) => Ok(format!("[{}]", self.item(item).unwrap_or_default())),
            _ => self.value(kind),
        }
    }

    fn reference(&mut self, inner: &Kind) -> Written {
        let name = match inner.inside("Arc") {
            _ if *inner == Kind::Str => return Ok(self.text()),
            Some(shared) if self.is_shared(shared) => self.object_in_arc(shared)?,
            _ if self.is_shared(inner) => {
                let object_idx = self.object(inner)?;
                self.objects[object_idx].name.clone()
            }
            _ => self.referent(inner)?,
        };
        Ok(format!("&{name}"))
    }

    /// Two parties cannot borrow one object mutably, but its clones usually share its locks.
    fn mutable_reference(&mut self, inner: &Kind) -> Written {
        let is_clone = matches!(inner, Kind::Own(id, _) if self.host.implements(*id, "Clone"));
        let value = match is_clone && self.choose("clones", 2) == 0 {
            true => self.clone_of_object(inner)?,
            false => self.referent(inner)?,
        };
        Ok(match self.open.is_empty() {
            true => format!("&mut {value}"),
            // The value that keeps the reference may outlive its statement.
            false => format!("Box::leak(Box::new({value}))"),
        })
    }

    fn scalar(&mut self, name: &str) -> String {
        match name {
            "bool" => ["true", "false"][self.choose("booleans", 2)].to_owned(),
            "char" => "'a'".to_owned(),
            "f32" | "f64" => "1.0".to_owned(),
            _ if self.is_labelled(&["port"]) => "0".to_owned(),
            _ => {
                self.n_numbers = (self.n_numbers + 1) % 100;
                let (rising, falling) = (self.n_numbers, 100 - self.n_numbers);
                [1, 0, rising, falling][self.choose("numbers", 4)].to_string()
            }
        }
    }

    /// Returns a `&str` that fits the name of its parameter or field.
    fn text(&self) -> String {
        if self.is_labelled(&["path", "dir", "directory", "file", "filename", "folder"]) {
            "&*temp_path().to_string_lossy()".to_owned()
        } else if self.is_labelled(&["url", "uri", "endpoint"]) {
            format!("\"http://{LOOPBACK}\"")
        } else if self.is_labelled(&["addr", "address", "server", "peer", "broker"]) {
            format!("\"{LOOPBACK}\"")
        } else if self.is_labelled(&["host", "hostname", "ip"]) {
            "\"127.0.0.1\"".to_owned()
        } else {
            "\"a\"".to_owned()
        }
    }

    fn is_labelled(&self, words: &[&str]) -> bool {
        let is_among = |word: &str| words.contains(&word);
        let mut parts = self.label.split('_');
        parts.any(|word| is_among(word) || word.strip_suffix('s').is_some_and(is_among))
    }

    /// Returns the only item of a collection, or `None` for an empty one.
    fn item(&mut self, kind: &Kind) -> Option<String> {
        if self.choose("collections", 2) == 1 {
            return None;
        }
        self.attempt(|writer| writer.value(kind)).ok()
    }

    fn named_value(&mut self, path: Name, args: &[Kind], kind: &Kind) -> Written {
        let own = self.host.library_path(path);
        Ok(match (kind.library_name().unwrap_or_default(), args) {
            ("String", _) => format!("String::from({})", self.text()),
            ("Path" | "PathBuf", _) => {
                ["temp_path()", "temp_path().join(\"a\")"][self.choose("paths", 2)].to_owned()
            }
            ("Duration", _) if path.starts_with("std::") => {
                format!("{own}::from_secs({})", self.choose("durations", 2))
            }
            ("Instant" | "SystemTime", _) => format!("{own}::now()"),
            ("SocketAddr", _) => format!("{own}::from(([127, 0, 0, 1], 0))"),
            ("IpAddr" | "Ipv4Addr", _) => format!("{own}::from([127, 0, 0, 1])"),
            ("Handle", []) if path.starts_with("tokio::") => format!("{own}::current()"),
            ("Semaphore" | "Barrier", _) => format!("{own}::new(1)"),
            (name, []) if name.starts_with("NonZero") => format!("{own}::MIN"),
            ("Result", [inner, ..]) => format!("Ok({})", self.value(inner)?),
            ("Option", [inner]) => {
                let is_some = self.choose("options", 2) == 0;
                match is_some.then(|| self.attempt(|writer| writer.value(inner))) {
                    Some(Ok(value)) => format!("Some({value})"),
                    _ => "None".to_owned(),
                }
            }
            ("Arc", [inner]) if self.is_shared(inner) => self.object_in_arc(inner)? + ".clone()",
            ("Weak", [inner @ Kind::Own(..)]) if path.starts_with("std::sync") => {
                match self.attempt(|writer| writer.object_in_arc(inner)) {
                    Ok(name) => format!("std::sync::Arc::downgrade(&{name})"),
                    Err(_) => DEFAULT.to_owned(),
                }
            }
            ("Arc" | "Rc" | "Box" | "Cow", [Kind::Str]) => format!("{own}::from({})", self.text()),
            ("Arc" | "Rc" | "Box" | "Cow", [slice @ Kind::Slice(_)]) => {
                format!("{own}::from(vec!{})", self.referent(slice)?)
            }
            ("Arc" | "Rc" | "Box" | "Mutex" | "RwLock" | "RefCell" | "Cell", [inner]) => {
                format!("{own}::new({})", self.value(inner)?)
            }
            ("Reverse", [inner]) => format!("{own}({})", self.value(inner)?),
            ("Vec", [item]) => format!("vec![{}]", self.item(item).unwrap_or_default()),
            (name, [key, value, ..]) if name.ends_with("Map") => {
                self.collection(&own, &Kind::Tuple(vec![key.clone(), value.clone()]))
            }
            (name, [item, ..]) if name.ends_with("Set") && name != "JoinSet" => {
                self.collection(&own, item)
            }
            ("VecDeque" | "BinaryHeap" | "LinkedList", [item]) => self.collection(&own, item),
            (name, [item]) if name.ends_with("Sender") || name.ends_with("Receiver") => {
                self.channel_end(path, item)?
            }
            // The compiler says whether the type has a default.
            _ => DEFAULT.to_owned(),
        })
    }

    fn collection(&mut self, path: &str, item: &Kind) -> String {
        match self.item(item) {
            Some(item) => format!("std::iter::once({item}).collect()"),
            None => format!("{path}::default()"),
        }
    }

    /// Returns one end of a new channel. The other end is leaked, so that the channel stays open.
    fn channel_end(&mut self, path: Name, item: &Kind) -> Written {
        let (module, name) = path.rsplit_once("::").unwrap_or_default();
        let channel = match module {
            "std::sync::mpsc" if name == "SyncSender" => "sync_channel(8)".to_owned(),
            "std::sync::mpsc" => "channel()".to_owned(),
            "tokio::sync::watch" => format!("channel({})", self.value(item)?),
            "tokio::sync::mpsc" if name.starts_with("Unbounded") => "unbounded_channel()".into(),
            _ if module.ends_with("oneshot") => "channel()".to_owned(),
            _ if name.starts_with("Unbounded") => "unbounded()".to_owned(),
            _ if module.ends_with("mpsc") || module.ends_with("broadcast") => "channel(8)".into(),
            _ => "unbounded()".to_owned(),
        };
        let ends = match name.ends_with("Sender") {
            true => "(end, other)",
            false => "(other, end)",
        };
        Ok(format!(
            "{{ let {ends} = {module}::{channel}; std::mem::forget(other); end }}"
        ))
    }
}
