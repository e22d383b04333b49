//! Server processes with their directories, and the shell from which an operator handles them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

use crate::retries::LIMIT;

/// The number of messages with which [`Site::fill`] fills a stream.
pub(crate) const N_MESSAGES: u64 = 20;
/// The longest election timeout of [`TIMING`].
pub(crate) const ELECTION: Duration = Duration::from_millis(1000);

const TIMING: &str =
    "[timing]\ntick_ms = 25\nheartbeat_ms = 75\nelection_min_ms = 600\nelection_max_ms = 1000\n";
const POLL_INTERVAL: Duration = Duration::from_millis(15);
/// The number of servers that a site has ports for.
const N_PLACES: u16 = 5;
/// The offsets of the peer port and the HTTP port, as the `cluster` command has them.
const PEERS_ABOVE: u16 = 100;
const HTTP_ABOVE: u16 = 200;
const SERVE: &str = "interlock-engine serve --config engine.toml";

/// The servers of one test. Server `n` has the directory `sn`, with `engine.toml`, `data` and
/// `log` in it. The processes are killed on drop, and the files of a failed test stay.
pub(crate) struct Site {
    folder: PathBuf,
    first_port: u16,
    running: BTreeMap<u16, Child>,
}

impl Site {
    /// Configures `n_servers` servers without starting them.
    pub(crate) fn lay_out(n_servers: u16) -> Self {
        let first_port = crate::ports::free_ports();
        let name = format!("operator/{}-{first_port}", std::process::id());
        let site = Self {
            folder: Path::new(env!("CARGO_TARGET_TMPDIR")).join(name),
            first_port,
            running: BTreeMap::new(),
        };
        let _absent = std::fs::remove_dir_all(&site.folder);

        for id in 1..=n_servers {
            site.configure(id, 1..=n_servers);
        }
        site
    }

    /// Starts servers with the empty stream `S`, which has a replica on each.
    pub(crate) fn with_stream(n_servers: u16) -> Self {
        let mut site = Self::lay_out(n_servers);
        site.start_all(1..=n_servers);
        site.client(&format!("stream add S --replicas {n_servers}"));
        site.until_all_hold("S", 0);
        site
    }

    /// Like [`Self::with_stream`], but every replica has [`N_MESSAGES`] messages.
    pub(crate) fn with_messages(n_servers: u16) -> Self {
        let site = Self::with_stream(n_servers);
        site.fill("S");
        site.until_all_hold("S", N_MESSAGES);
        site
    }

    /// Returns the directory of a standalone server that has stored messages and was stopped.
    pub(crate) fn stopped() -> Self {
        let mut site = Self::with_messages(1);
        site.stop(1);
        site
    }

    /// Writes the configuration of a server. A single peer makes it standalone.
    pub(crate) fn configure(&self, id: u16, peers: RangeInclusive<u16>) {
        let mut text = format!(
            "server = {id}\ncluster = 'local'\ndata = 'data'\n{TIMING}\
             [listen]\nclients = '{}'\npeers = '{}'\nhttp = '{}'\n",
            self.client_address(id),
            self.peer_address(id),
            self.address(id, HTTP_ABOVE)
        );
        if peers.len() > 1 {
            text += "[peers]\n";
            text.extend(peers.map(|peer| format!("{peer} = '{}'\n", self.peer_address(peer))));
        }
        std::fs::create_dir_all(self.home(id)).unwrap();
        std::fs::write(self.home(id).join("engine.toml"), text).unwrap();
    }

    /// Replaces text in the configuration of a server.
    #[track_caller]
    pub(crate) fn edit(&self, id: u16, from: &str, to: &str) {
        let file = self.home(id).join("engine.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        assert_has(&text, from);
        std::fs::write(file, text.replace(from, to)).unwrap();
    }

    pub(crate) fn home(&self, id: u16) -> PathBuf {
        self.folder.join(format!("s{id}"))
    }

    pub(crate) fn client_address(&self, id: u16) -> String {
        self.address(id, 0)
    }

    pub(crate) fn peer_address(&self, id: u16) -> String {
        self.address(id, PEERS_ABOVE)
    }

    fn address(&self, id: u16, above: u16) -> String {
        assert!((1..=N_PLACES).contains(&id));
        format!("127.0.0.1:{}", self.first_port + above + id - 1)
    }

    /// Prepares a line for the shell in the directory of a server. `$SERVER`, `$PORT` and
    /// `$ADDRESS` belong to that server, and `$SERVERS` lists the running ones.
    fn shell(&self, id: u16, line: &str) -> Command {
        let engine = std::env::var_os("INTERLOCK_ENGINE");
        let running = self.running.keys().map(|id| self.client_address(*id));
        let script = match line.strip_prefix("interlock-engine ") {
            Some(args) => format!("exec \"$ENGINE\" {args}"),
            None => line.to_owned(),
        };

        let mut command = Command::new("sh");
        command
            .args(["-euc", &script])
            .current_dir(self.home(id))
            .stdin(Stdio::null())
            .env(
                "ENGINE",
                engine.unwrap_or_else(|| env!("CARGO_BIN_EXE_interlock-engine").into()),
            )
            .env("SERVERS", running.collect::<Vec<_>>().join(","))
            .env("SERVER", self.client_address(id))
            .env("PORT", (self.first_port + id - 1).to_string())
            .env("ADDRESS", self.peer_address(id));
        command
    }

    /// Runs a line in the directory of a server. Returns all its output, as an error if it failed.
    pub(crate) fn attempt(&self, id: u16, line: &str) -> Result<String, String> {
        let output = self.shell(id, line).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() {
            Ok(text)
        } else {
            Err(text)
        }
    }

    /// Runs a line that must succeed.
    #[track_caller]
    pub(crate) fn run(&self, id: u16, line: &str) -> String {
        match self.attempt(id, line) {
            Ok(text) => text,
            Err(text) => panic!("`{line}` fails: {text}"),
        }
    }

    /// Runs a client command against the running servers.
    pub(crate) fn try_client(&self, args: &str) -> Result<String, String> {
        self.attempt(1, &format!("interlock-engine {args} --servers $SERVERS"))
    }

    /// Repeats a client command until it succeeds, since an election may interrupt it.
    #[track_caller]
    pub(crate) fn client(&self, args: &str) -> String {
        until(args, || self.try_client(args))
    }

    /// Repeats an idempotent line until it succeeds.
    #[track_caller]
    pub(crate) fn insist(&self, id: u16, line: &str) -> String {
        until(line, || self.attempt(id, line))
    }

    /// Repeats a line that takes effect only once. An interrupted attempt may have done so, and
    /// then the next one is refused with `done`.
    #[track_caller]
    pub(crate) fn insist_unless(&self, id: u16, line: &str, done: &str) {
        if let Err(first) = self.attempt(id, line) {
            assert!(!first.contains(done), "`{line}` fails: {first}");
            until(line, || match self.attempt(id, line) {
                Err(text) if text.contains(done) => Ok(text),
                outcome => outcome,
            });
        }
    }

    /// Repeats a line that must fail, until `cause` is the reason.
    #[track_caller]
    pub(crate) fn until_refused(&self, id: u16, line: &str, cause: &str) {
        until(cause, || {
            let text = self.attempt(id, line).unwrap_err();
            text.contains(cause).then_some(()).ok_or(text)
        });
    }

    /// Creates a stream with one replica, on server 1. Placement avoids a server that is slow to answer.
    #[track_caller]
    pub(crate) fn add_on_first(&self, stream: &str) {
        until("the stream is placed on s1", || {
            self.client(&format!("stream add {stream}"));
            match self.stream_leader(stream) {
                1 => Ok(()),
                _ => Err(self.try_client(&format!("stream rm {stream}"))?),
            }
        });
    }

    #[track_caller]
    pub(crate) fn stream_leader(&self, stream: &str) -> u16 {
        until("a leader", || {
            let info = self.try_client(&format!("stream info {stream}"))?;
            let leader = info.lines().find_map(|line| line.strip_prefix("leader"));
            leader
                .and_then(|name| name.trim().get(1..)?.parse().ok())
                .ok_or(info)
        })
    }

    /// Checks that `seq` is the first message that the consumer `C` has not acknowledged.
    #[track_caller]
    pub(crate) fn consumes_from(&self, stream: &str, seq: u64) {
        // A delivery that an election interrupts comes again after the later ones.
        until(&format!("{seq} is delivered"), || {
            let consume = format!("consume {stream} --consumer C --count 1");
            let (Ok(text) | Err(text)) = self.try_client(&consume);
            let next = text
                .split_once(&format!(" {stream} "))
                .and_then(|(next, _)| next.parse::<u64>().ok());
            assert!(next.is_none_or(|next| next >= seq), "{text}");
            (next == Some(seq)).then_some(()).ok_or(text)
        });
    }

    /// Publishes [`N_MESSAGES`] numbered messages. Once it has begun, the command itself resumes
    /// after an election.
    #[track_caller]
    pub(crate) fn fill(&self, stream: &str) {
        let patience = LIMIT.as_secs();
        self.client(&format!(
            "publish {stream} --count {N_MESSAGES} --in-flight 4 --patience {patience}"
        ));
    }

    /// Checks that a stream has every message of [`Self::fill`], on each running server.
    #[track_caller]
    pub(crate) fn verify(&self, stream: &str) {
        self.client(&format!("get {stream} --verify {N_MESSAGES}"));
        self.until_all_hold(stream, N_MESSAGES);
    }

    /// Starts a server with this line.
    pub(crate) fn start_with(&mut self, id: u16, line: &str) {
        let log = File::create(self.home(id).join("log")).unwrap();
        let mut command = self.shell(id, line);
        command.stdout(log.try_clone().unwrap()).stderr(log);
        assert!(self.running.insert(id, command.spawn().unwrap()).is_none());
    }

    pub(crate) fn start(&mut self, id: u16) {
        self.start_with(id, SERVE);
    }

    /// Starts servers, and waits until all running servers are healthy.
    #[track_caller]
    pub(crate) fn start_all(&mut self, ids: impl IntoIterator<Item = u16>) {
        for id in ids {
            self.start(id);
        }
        self.until_healthy();
    }

    /// Starts a server with a line that it must refuse, and returns its output.
    #[track_caller]
    pub(crate) fn refusal_of(&mut self, id: u16, line: &str) -> String {
        self.start_with(id, line);
        let status = until("the server exits", || {
            let health = self.health(id);
            assert!(health.is_none(), "s{id} is not refused: {health:?}");
            let child = self.running.get_mut(&id).unwrap();
            child.try_wait().unwrap().ok_or_else(|| self.log(id))
        });
        self.running.remove(&id);
        assert_eq!(status.code(), Some(1), "{}", self.log(id));
        self.log(id)
    }

    #[track_caller]
    pub(crate) fn refusal(&mut self, id: u16) -> String {
        self.refusal_of(id, SERVE)
    }

    pub(crate) fn pid(&self, id: u16) -> u32 {
        self.running[&id].id()
    }

    /// Sends `SIGSTOP`, and waits for it to take effect. The server's other threads go on working
    /// until the one that gets the signal is scheduled.
    pub(crate) fn freeze(&self, id: u16) {
        let pid = Pid::from_child(&self.running[&id]);
        kill_process(pid, Signal::STOP).unwrap();
        let (_, status) = waitpid(Some(pid), WaitOptions::UNTRACED).unwrap().unwrap();
        assert!(status.stopped(), "{}", self.log(id));
    }

    pub(crate) fn thaw(&self, id: u16) {
        kill_process(Pid::from_child(&self.running[&id]), Signal::CONT).unwrap();
    }

    /// Stops a server gracefully.
    #[track_caller]
    pub(crate) fn stop(&mut self, id: u16) {
        // A server that answers has installed its signal handlers.
        self.until_health_has(id, "status");
        self.run(id, &format!("kill {}", self.pid(id)));
        let child = self.running.get_mut(&id).unwrap();
        let status = until("the server stops", || {
            child.try_wait().unwrap().ok_or_else(String::new)
        });
        self.running.remove(&id);
        assert!(status.success(), "{}", self.log(id));
    }

    /// Kills a server with `SIGKILL`.
    pub(crate) fn kill(&mut self, id: u16) {
        let mut child = self.running.remove(&id).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Returns the output of a server since its latest start.
    pub(crate) fn log(&self, id: u16) -> String {
        std::fs::read_to_string(self.home(id).join("log")).unwrap()
    }

    fn page(&self, id: u16, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect(self.address(id, HTTP_ABOVE)).ok()?;
        stream.set_read_timeout(Some(LIMIT)).ok()?;
        let request = format!("GET {path} HTTP/1.1\r\nHost: s\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        Some(answer.split_once("\r\n\r\n")?.1.to_owned())
    }

    /// Returns the body of `/healthz`, or `None` if the server does not answer.
    pub(crate) fn health(&self, id: u16) -> Option<String> {
        self.page(id, "/healthz?details=true")
    }

    /// Returns the server that leads the cluster's metadata.
    #[track_caller]
    pub(crate) fn meta_leader(&self) -> u16 {
        until("a leader", || {
            let page = self.page(1, "/varz").unwrap_or_default();
            let varz: serde_json::Value = serde_json::from_str(&page).unwrap_or_default();
            let leader = varz["jetstream"]["meta"]["leader"].as_str();
            leader
                .and_then(|name| name.get(1..)?.parse().ok())
                .ok_or(page)
        })
    }

    #[track_caller]
    pub(crate) fn until_health_has(&self, id: u16, text: &str) {
        until(&format!("the health of s{id} has `{text}`"), || {
            let health = self.health(id).unwrap_or_default();
            let found = health.contains(text).then_some(());
            found.ok_or_else(|| format!("{health}\n{}", self.log(id)))
        });
    }

    #[track_caller]
    pub(crate) fn until_log_has(&self, id: u16, text: &str) {
        until(&format!("the log of s{id} has `{text}`"), || {
            let log = self.log(id);
            let found = log.contains(text).then_some(());
            found.ok_or_else(|| format!("{:?}\n{log}", self.health(id)))
        });
    }

    #[track_caller]
    pub(crate) fn until_healthy(&self) {
        for id in self.running.keys() {
            self.until_health_has(*id, r#""status":"ok""#);
        }
    }

    /// Waits until every running server has a replica of `stream` with `n_messages`.
    #[track_caller]
    pub(crate) fn until_all_hold(&self, stream: &str, n_messages: u64) {
        for id in self.running.keys() {
            until(&format!("s{id} holds {n_messages} of {stream}"), || {
                let page = self.page(*id, "/jsz?streams=1").unwrap_or_default();
                let jsz: serde_json::Value = serde_json::from_str(&page).unwrap_or_default();
                let mut details = jsz["stream_detail"].as_array().into_iter().flatten();
                let holds = details.any(|detail| {
                    detail["name"] == stream && detail["state"]["messages"] == n_messages
                });
                let state = || format!("{page}\n{:?}\n{}", self.health(*id), self.log(*id));
                holds.then_some(()).ok_or_else(state)
            });
        }
    }

    /// Waits until `server ls` lists exactly these servers, all as members.
    #[track_caller]
    pub(crate) fn until_members(&self, ids: &[u16]) {
        let wanted: Vec<String> = ids.iter().map(|id| format!("s{id} member")).collect();
        until(&format!("{wanted:?}"), || {
            std::thread::sleep(5 * POLL_INTERVAL);
            let listed = self.try_client("--log off server ls")?;
            let fits = listed.lines().count() == ids.len()
                && wanted.iter().all(|member| listed.contains(member));
            fits.then_some(()).ok_or(listed)
        });
    }

    /// Returns the path of the one file that a shell pattern matches in a server's directory.
    #[track_caller]
    pub(crate) fn file(&self, id: u16, pattern: &str) -> PathBuf {
        let listed = self.run(id, &format!("ls -d {pattern}"));
        assert_eq!(listed.lines().count(), 1, "{listed}");
        self.home(id).join(listed.trim())
    }

    /// Changes the file that matches `pattern`. Its preallocated zeros are cut off first.
    #[track_caller]
    pub(crate) fn damage(&self, id: u16, pattern: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let (file, mut bytes) = (self.file(id, pattern), Vec::new());
        let head = File::open(&file)
            .unwrap()
            .take(1 << 16)
            .read_to_end(&mut bytes);
        head.unwrap();
        bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
        change(&mut bytes);
        std::fs::write(file, bytes).unwrap();
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for child in self.running.values_mut() {
            let _gone = child.kill();
            let _reaped = child.wait();
        }
        if !std::thread::panicking() {
            let _kept = std::fs::remove_dir_all(&self.folder);
        }
    }
}

/// Repeats `attempt` until it succeeds. Panics with its last error after [`LIMIT`].
#[track_caller]
pub(crate) fn until<T>(wanted: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + LIMIT;
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(last) => assert!(Instant::now() < deadline, "never: {wanted}: {last}"),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Returns `true` if `holds` becomes true within `limit`.
pub(crate) fn within(limit: Duration, holds: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + limit;
    while !holds() {
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    true
}

#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in: {text}");
}
