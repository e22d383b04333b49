//! The command-line arguments.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use interlock_engine::client::{Client, ClientOptions};

/// The reference stream/raft engine: servers, a cluster on one machine, and a client.
#[derive(Debug, Parser)]
#[command(name = "interlock-engine", version, about)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// Filter for the log on stderr: a level, or `module=level,..`
    #[arg(long, global = true, value_name = "FILTER", default_value = "info")]
    pub(crate) log: String,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run one server
    Serve(ServeArgs),
    /// Run a cluster of child processes on this machine
    Cluster(ClusterArgs),
    /// Benchmark this machine's disk, and streams of one and three replicas over loopback
    Bench(BenchArgs),
    /// Create, update, inspect and remove streams
    Stream(StreamArgs),
    /// Publish messages to a stream
    Publish(PublishArgs),
    /// Read and acknowledge messages through a consumer
    Consume(ConsumeArgs),
    /// Read messages by sequence
    Get(GetArgs),
    /// Add, replace, remove and list the servers of a cluster
    Server(ServerArgs),
    /// Inspect, convert and repair the data directory of a stopped server
    #[command(subcommand)]
    Folder(FolderCommand),
}

#[derive(Args, Debug)]
pub(crate) struct ServerArgs {
    #[command(subcommand)]
    pub(crate) command: ServerCommand,
    #[command(flatten)]
    pub(crate) client: ClientArgs,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ServerCommand {
    /// Add a server; it gets a vote once it has caught up
    Add {
        /// The new server's id
        id: u64,
        /// The new server's `listen.peers` address
        #[arg(value_name = "HOST:PORT")]
        address: String,
    },
    /// Add a server, move another's replicas to it, and remove that other
    Replace {
        /// The id of the server that leaves
        old: u64,
        /// The new server's id
        new: u64,
        /// The new server's `listen.peers` address
        #[arg(value_name = "HOST:PORT")]
        address: String,
    },
    /// Move a server's replicas to the others, and then remove it
    #[command(alias = "rm")]
    Remove {
        /// The id of the server that leaves
        id: u64,
    },
    /// List the servers, and the replicas that keep one from leaving
    #[command(alias = "list")]
    Ls,
}

#[derive(Debug, Subcommand)]
pub(crate) enum FolderCommand {
    /// Show the owner and the contents, and check them; exits with 1 if any are damaged
    Inspect {
        /// The data directory
        dir: PathBuf,
    },
    /// Give the directory another owner; a new id or form sets its streams aside as orphans
    Adopt(AdoptArgs),
    /// Prepare a damaged or restored directory for the next start
    Repair(RepairArgs),
}

#[derive(Args, Debug)]
pub(crate) struct AdoptArgs {
    /// The data directory
    pub(crate) dir: PathBuf,
    /// The way the server will run
    #[arg(long = "as", value_name = "FORM")]
    pub(crate) form: Option<Form>,
    /// The server's id
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) server: Option<u64>,
    /// The cluster's name
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Form {
    /// A standalone server
    Alone,
    /// A member of a cluster
    Member,
}

#[derive(Args, Debug)]
pub(crate) struct RepairArgs {
    /// The data directory
    pub(crate) dir: PathBuf,
    /// Give up the data that no server has any more, and keep what is intact
    #[arg(long)]
    pub(crate) accept_loss: bool,
    /// Treat the directory as an old state, such as a backup or a replaced disk; the server founds no cluster
    #[arg(long)]
    pub(crate) restored: bool,
}

#[derive(Args, Debug)]
pub(crate) struct ServeArgs {
    /// The configuration file; `engine.example.toml` shows every option
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Shut down when stdin is closed, so that the server exits with its parent process
    #[arg(long, hide = true)]
    pub(crate) end_with_stdin: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct ClusterArgs {
    /// Number of servers
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub(crate) nodes: u16,
    /// Directory for all data and configuration files; existing data is reused
    #[arg(long, default_value = "interlock-data")]
    pub(crate) dir: PathBuf,
    /// First client port; peer ports are 100 higher and HTTP ports 200 higher
    #[arg(long, default_value_t = 7401, value_parser = clap::value_parser!(u16).range(1024..=60000))]
    pub(crate) port: u16,
    /// Restart a server one second after it exits
    #[arg(long)]
    pub(crate) restart: bool,
    /// Hold elections within one second instead of nine
    #[arg(long)]
    pub(crate) quick: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct BenchArgs {
    /// Duration of each benchmark row, in seconds
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub(crate) seconds: u64,
    /// Directory on the disk to measure
    #[arg(long, default_value = "interlock-bench")]
    pub(crate) dir: PathBuf,
    /// First port of the benchmarked servers
    #[arg(long, default_value_t = 17401, value_parser = clap::value_parser!(u16).range(1024..=60000))]
    pub(crate) port: u16,
    /// Run only the rows whose name contains this text
    #[arg(long, value_name = "TEXT")]
    pub(crate) only: Option<String>,
}

/// The arguments that select the cluster to connect to.
#[derive(Args, Clone, Debug)]
pub(crate) struct ClientArgs {
    /// Server addresses, tried in turn
    #[arg(
        long,
        global = true,
        value_name = "HOST:PORT",
        value_delimiter = ',',
        default_value = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
    )]
    pub(crate) servers: Vec<String>,
    /// The cluster's name; any cluster is accepted if omitted
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub(crate) cluster: String,
    /// Timeout of a request, in seconds
    #[arg(long, global = true, default_value_t = 10)]
    pub(crate) timeout: u64,
}

impl ClientArgs {
    pub(crate) fn client(&self) -> Client {
        let timeout = Duration::from_secs(self.timeout.max(1));
        Client::new(ClientOptions {
            addresses: self.servers.clone(),
            cluster: self.cluster.clone(),
            timeout,
        })
    }
}

#[derive(Args, Debug)]
pub(crate) struct StreamArgs {
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    #[command(subcommand)]
    pub(crate) command: StreamCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StreamCommand {
    /// Create a stream; creating an identical stream again is not an error
    Add(StreamConfigArgs),
    /// Update a stream; omitted options keep their values
    Update(StreamConfigArgs),
    /// Show a stream
    Info {
        /// The stream
        name: String,
    },
    /// Remove a stream with all its messages
    Rm {
        /// The stream
        name: String,
    },
    /// List the streams
    Ls,
    /// Remove messages
    Purge {
        /// The stream
        name: String,
        /// Remove only messages whose subject matches this filter
        #[arg(long)]
        filter: Option<String>,
        /// Number of most recent messages to keep
        #[arg(long, default_value_t = 0)]
        keep: u64,
    },
    /// Bring back an orphaned stream, with one replica; name its server in `--servers`
    Recover {
        /// The stream
        name: String,
        /// Another name for the stream, if its own is taken; its consumers are not brought back
        #[arg(long = "as", value_name = "NAME")]
        new_name: Option<String>,
    },
    /// Move the replicas to other servers
    Move {
        /// The stream
        name: String,
        /// Ids of the target servers
        #[arg(long, value_delimiter = ',', required = true)]
        to: Vec<u64>,
    },
    /// Transfer the stream's leadership to another server
    StepDown {
        /// The stream
        name: String,
        /// The server that should lead
        #[arg(long)]
        preferred: Option<u64>,
    },
}

#[derive(Args, Clone, Debug)]
pub(crate) struct StreamConfigArgs {
    /// The stream
    pub(crate) name: String,
    /// Subjects that the stream stores; defaults to the stream's name
    #[arg(long = "subject", value_name = "SUBJECT")]
    pub(crate) subjects: Vec<String>,
    /// Number of replicas
    #[arg(long)]
    pub(crate) replicas: Option<u8>,
    /// Maximum number of messages
    #[arg(long)]
    pub(crate) max_msgs: Option<u64>,
    /// Maximum total size in bytes
    #[arg(long)]
    pub(crate) max_bytes: Option<u64>,
    /// Maximum age of a message, in seconds
    #[arg(long, value_name = "SECONDS")]
    pub(crate) max_age: Option<u64>,
    /// Maximum number of messages per subject
    #[arg(long)]
    pub(crate) max_msgs_per_subject: Option<u64>,
    /// The message to discard when a limit is reached
    #[arg(long, value_enum)]
    pub(crate) discard: Option<Discard>,
    /// Time for which a message id is remembered, in seconds
    #[arg(long, value_name = "SECONDS")]
    pub(crate) duplicate_window: Option<u64>,
    /// Accept atomic batches
    #[arg(long)]
    pub(crate) allow_atomic: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Discard {
    /// Remove the oldest message
    Old,
    /// Reject the new message
    New,
}

#[derive(Args, Debug)]
pub(crate) struct PublishArgs {
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    /// The subject; with `--count`, also the name of the stream that stores it
    pub(crate) subject: String,
    /// The payload of a single message
    #[arg(required_unless_present = "count", conflicts_with = "count")]
    pub(crate) payload: Option<String>,
    /// Message id; the message is stored once, however often it is sent with this id
    #[arg(long, conflicts_with = "count")]
    pub(crate) msg_id: Option<String>,
    /// Publish this many messages that carry their number in the payload, in order, each exactly
    /// once; no other client may publish to the stream meanwhile
    #[arg(long)]
    pub(crate) count: Option<u64>,
    /// The stream, if its name differs from the subject
    #[arg(long, requires = "count")]
    pub(crate) stream: Option<String>,
    /// Size of each message published with `--count`, in bytes
    #[arg(long, default_value_t = 128, value_parser = clap::value_parser!(u32).range(20..=8_000_000))]
    pub(crate) size: u32,
    /// Maximum number of unacknowledged messages when publishing with `--count`
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) in_flight: u32,
    /// Seconds without progress after which publishing with `--count` gives up
    #[arg(long, default_value_t = 60)]
    pub(crate) patience: u64,
}

#[derive(Args, Debug)]
pub(crate) struct ConsumeArgs {
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    /// The stream
    pub(crate) stream: String,
    /// The durable consumer's name, created if missing. If omitted, an ephemeral consumer is used
    #[arg(long)]
    pub(crate) consumer: Option<String>,
    /// Read only messages whose subject matches this filter
    #[arg(long)]
    pub(crate) filter: Option<String>,
    /// Number of messages to read; all available messages if omitted
    #[arg(long)]
    pub(crate) count: Option<u64>,
    /// Number of messages to request at once
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) batch: u32,
    /// Check that this many messages from `publish --count` arrive exactly in order, instead of
    /// printing them
    #[arg(long, value_name = "N", conflicts_with = "count")]
    pub(crate) verify: Option<u64>,
}

#[derive(Args, Debug)]
pub(crate) struct GetArgs {
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    /// The stream
    pub(crate) stream: String,
    /// Read the message with this sequence
    #[arg(long, group = "which", required_unless_present_any = ["last_of", "verify"])]
    pub(crate) seq: Option<u64>,
    /// Read the last message of this subject
    #[arg(long, group = "which", value_name = "SUBJECT")]
    pub(crate) last_of: Option<String>,
    /// Check that this many messages from `publish --count` are stored exactly in order, starting
    /// at the first message
    #[arg(long, group = "which", value_name = "N")]
    pub(crate) verify: Option<u64>,
    /// Read from the contacted replica, even if there is no leader; that replica may lag behind the
    /// others
    #[arg(long, conflicts_with = "verify")]
    pub(crate) direct: bool,
}

#[cfg(test)]
mod tests {
    use super::{Cli, Command};
    use clap::{CommandFactory, Parser};

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        Cli::try_parse_from(line.split(' '))
    }

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_cluster_has_three_nodes_unless_told_otherwise() {
        let Command::Cluster(args) = parse("interlock-engine cluster").unwrap().command else {
            panic!("another command")
        };
        assert_eq!((args.nodes, args.port, args.restart), (3, 7401, false));
        assert!(parse("interlock-engine cluster --nodes 0").is_err());
    }

    #[test]
    fn publishing_takes_one_payload_or_a_count() {
        assert!(parse("interlock-engine publish a hello").is_ok());
        assert!(parse("interlock-engine publish a --count 10 --size 1024 --in-flight 64").is_ok());
        assert!(parse("interlock-engine publish a").is_err());
        assert!(parse("interlock-engine publish a hello --count 10").is_err());
        assert!(parse("interlock-engine publish a --count 10 --size 8").is_err());
    }

    #[test]
    fn reading_names_one_way_to_find_the_message() {
        assert!(parse("interlock-engine get S --verify 100000").is_ok());
        assert!(
            parse("interlock-engine get S --seq 1 --servers 10.0.0.1:7401,10.0.0.2:7401").is_ok()
        );
        assert!(parse("interlock-engine get S").is_err());
        assert!(parse("interlock-engine get S --seq 1 --verify 2").is_err());
    }

    #[test]
    fn every_subcommand_says_what_it_does() {
        for command in Cli::command().get_subcommands() {
            assert!(command.get_about().is_some(), "{}", command.get_name());
        }
    }
}
