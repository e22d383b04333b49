//! Drives a headless Chromium through the DevTools protocol, over a pipe.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};

/// The variable that names the browser.
const BROWSER: &str = "INTERLOCK_BROWSER";

/// The time after which a silent browser fails the test, instead of hanging it.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A browser with one tab.
pub(super) struct Chromium {
    child: Child,
    messages: Receiver<Value>,
    session: Option<Value>,
    n_calls: u64,
    /// The events since the tab was opened.
    events: Vec<Value>,
}

impl Chromium {
    /// Starts the browser with its profile in `folder`.
    pub(super) fn start(folder: &Path) -> Chromium {
        let program = std::env::var(BROWSER).ok().or_else(|| {
            let answers = |name: &&str| Command::new(name).arg("--version").output().is_ok();
            let found = ["chromium", "google-chrome"].into_iter().find(answers);
            found.map(str::to_owned)
        });
        let Some(program) = program else {
            panic!("this test needs a browser: install chromium, or set {BROWSER}");
        };

        // The browser reads descriptor 3 and writes descriptor 4. It resolves no host name.
        let mut child = Command::new("sh")
            .args([
                "-c",
                "exec \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1",
                "sh",
            ])
            .args([
                &program,
                "--headless",
                "--remote-debugging-pipe",
                "--no-sandbox",
            ])
            .args([
                "--disable-gpu",
                "--disable-dev-shm-usage",
                "--window-size=1280,900",
            ])
            .args([
                "--disable-background-networking",
                "--disable-smooth-scrolling",
            ])
            .arg("--host-resolver-rules=MAP * ~NOTFOUND")
            .arg(format!("--user-data-dir={}/profile", folder.display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, messages) = channel();
        std::thread::spawn(move || {
            let texts = output.split(0).map_while(Result::ok);
            let mut messages = texts.map_while(|text| serde_json::from_slice(&text).ok());
            messages.try_for_each(|message| sender.send(message))
        });

        let mut browser = Chromium {
            child,
            messages,
            session: None,
            n_calls: 0,
            events: Vec::new(),
        };
        let tab = browser.call("Target.createTarget", json!({"url": "about:blank"}));
        let tab = json!({"targetId": tab["targetId"], "flatten": true});
        browser.session = Some(browser.call("Target.attachToTarget", tab)["sessionId"].take());
        for domain in ["Page", "Network", "Runtime", "Log"] {
            browser.call(&format!("{domain}.enable"), json!({}));
        }
        browser
    }

    /// Sends a command and returns its result.
    pub(super) fn call(&mut self, method: &str, params: Value) -> Value {
        self.n_calls += 1;
        let mut command = json!({"id": self.n_calls, "method": method, "params": params});
        if let Some(session) = &self.session {
            command["sessionId"] = session.clone();
        }
        let input = self.child.stdin.as_mut().unwrap();
        write!(input, "{command}\0").expect("the browser runs");

        loop {
            let mut message = self.receive();
            if message["id"] == self.n_calls {
                assert!(message["error"].is_null(), "{command}: {message}");
                return message["result"].take();
            }
            self.events.push(message);
        }
    }

    fn receive(&self) -> Value {
        self.messages
            .recv_timeout(TIMEOUT)
            .expect("the browser runs and answers")
    }

    /// Opens a file, and waits until it is loaded.
    pub(super) fn open(&mut self, file: &Path) {
        let url = format!("file://{}", file.display());
        self.call("Page.setLifecycleEventsEnabled", json!({"enabled": true}));
        let loader = self.call("Page.navigate", json!({"url": url}))["loaderId"].take();
        let is_loaded =
            |it: &Value| it["params"]["name"] == "load" && it["params"]["loaderId"] == loader;
        while !self.events.iter().any(is_loaded) {
            self.events.push(self.receive());
        }
    }

    /// Returns the value of a JavaScript expression. A promise is awaited.
    pub(super) fn eval(&mut self, expression: &str) -> Value {
        let params = json!({"expression": expression, "returnByValue": true, "awaitPromise": true});
        let mut answer = self.call("Runtime.evaluate", params);
        assert!(
            answer["exceptionDetails"].is_null(),
            "{expression}: {answer}"
        );
        answer["result"]["value"].take()
    }

    /// Returns the text of the visible elements that match a selector.
    pub(super) fn texts(&mut self, selector: &str) -> Vec<String> {
        let texts = self.eval(&format!(
            "[...document.querySelectorAll({selector:?})]
                .filter((it) => it.checkVisibility() && it.getBoundingClientRect().width > 0)
                .map((it) => (it.innerText ?? it.textContent).replace(/\\s+/g, ' ').trim())"
        ));
        serde_json::from_value(texts).unwrap()
    }

    /// Asserts that a visible element matches the selector and contains the text.
    #[track_caller]
    pub(super) fn assert_shows(&mut self, selector: &str, text: &str) {
        let texts = self.texts(selector);
        assert!(
            texts.iter().any(|it| it.contains(text)),
            "{text:?} is not in {texts:#?}"
        );
    }

    /// Presses each key in turn. A key is a character, or a name such as `Enter`.
    pub(super) fn press(&mut self, keys: &[&str]) {
        for &key in keys {
            let (text, code) = match key {
                "Enter" => ("\r", 13),
                "Tab" => ("", 9),
                _ if key.len() == 1 => (key, 0),
                _ => ("", 0),
            };
            for kind in ["keyDown", "keyUp"] {
                let event =
                    json!({"type": kind, "key": key, "text": text, "windowsVirtualKeyCode": code});
                self.call("Input.dispatchKeyEvent", event);
            }
        }
    }

    /// Returns the middle of the first element that matches a selector, after scrolling to it.
    pub(super) fn middle(&mut self, selector: &str) -> (f64, f64) {
        let middle = self.eval(&format!(
            "{{ const it = document.querySelector({selector:?});
                it.scrollIntoView({{ block: 'nearest' }});
                const box = it.getClientRects()[0];
                [box.x + box.width / 2, box.y + box.height / 2] }}"
        ));
        serde_json::from_value(middle).unwrap()
    }

    /// Presses the mouse button at one point, and releases it at another.
    pub(super) fn drag(&mut self, from: (f64, f64), to: (f64, f64)) {
        for (kind, (x, y)) in [
            ("mousePressed", from),
            ("mouseMoved", to),
            ("mouseReleased", to),
        ] {
            let event = json!({"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1});
            self.call("Input.dispatchMouseEvent", event);
        }
    }

    /// Turns the wheel at a point, and waits until the page has handled it.
    pub(super) fn scroll(&mut self, (x, y): (f64, f64), delta_y: f64) {
        self.await_next("wheel");
        let event = json!({"type": "mouseWheel", "x": x, "y": y, "deltaX": 0, "deltaY": delta_y});
        self.call("Input.dispatchMouseEvent", event);
        self.eval("awaited");
    }

    pub(super) fn click(&mut self, selector: &str) {
        let middle = self.middle(selector);
        self.drag(middle, middle);
    }

    /// Clicks a link within the page, and waits until the page has followed it.
    pub(super) fn follow(&mut self, selector: &str) {
        self.await_next("hashchange");
        self.click(selector);
        self.eval("awaited");
    }

    /// Sets `awaited` to a promise of the window's next event with the given name.
    fn await_next(&mut self, event: &str) {
        self.eval(&format!(
            "void (window.awaited = new Promise((done, fail) => {{
                addEventListener({event:?}, () => done());
                setTimeout(fail, 60000);
            }}))"
        ));
    }

    /// Returns the parameters of the events with the given name.
    pub(super) fn events(&self, method: &str) -> Vec<&Value> {
        let named = self.events.iter().filter(|event| event["method"] == method);
        named.map(|event| &event["params"]).collect()
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // The browser ends with all its processes when its pipe closes.
        drop(self.child.stdin.take());
        while self.messages.recv_timeout(TIMEOUT).is_ok() {}
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
