//! The `server` command, which changes and lists the members of a cluster.

use interlock_engine::api::{ServerInfo, ServerState};
use interlock_engine::core::names::ServerId;

use crate::args::{ServerArgs, ServerCommand};

/// The number of replicas that are named for a leaving server.
const NAMED_REPLICAS: usize = 10;

/// Runs a `server` subcommand, and prints the members afterwards.
pub(crate) async fn run(args: ServerArgs) -> anyhow::Result<()> {
    let client = args.client.client();
    let servers = match args.command {
        ServerCommand::Add { id, address } => client.add_server(ServerId(id), &address).await?,
        ServerCommand::Remove { id } => client.remove_server(ServerId(id), None).await?,
        ServerCommand::Replace { old, new, address } => {
            let (old, new) = (ServerId(old), ServerId(new));
            anyhow::ensure!(
                old != new,
                "to replace the disk of {old}, start it with an empty directory"
            );
            let is_member = client
                .servers()
                .await?
                .iter()
                .any(|listed| listed.server == old);
            anyhow::ensure!(is_member, "{old} is not a member");

            client.add_server(new, &address).await?;
            client.remove_server(old, Some(new)).await?
        }
        ServerCommand::Ls => client.servers().await?,
    };

    for server in &servers {
        println!("{}", line(server));
    }
    Ok(())
}

fn line(info: &ServerInfo) -> String {
    let state = match info.state {
        ServerState::Joining => "joining",
        ServerState::Member => "member",
        ServerState::Leaving => "leaving",
    };
    let contact = if info.is_responsive { "up" } else { "silent" };
    let mut line = format!(
        "{} {state} {contact} · {} replicas",
        info.server,
        info.replicas.len()
    );

    if info.state == ServerState::Leaving && !info.replicas.is_empty() {
        let named = &info.replicas[..info.replicas.len().min(NAMED_REPLICAS)];
        line += &format!(", waiting for {}", named.join(", "));
    }
    line
}
