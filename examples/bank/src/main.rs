//! A replicated bank. Three processes hold the accounts, and no data is lost if one of them crashes.
//!
//! ```text
//! cargo run -p bank -- cluster here               # Ctrl-C stops it
//! cargo run -p bank -- deposit here ann 100       # in another terminal
//! cargo run -p bank -- transfer here ann bob 30
//! cargo run -p bank -- balance here ann
//! ```
//!
//! A copy of this file needs these crates. `URL` is this repository, and `COMMIT` is the hash of a commit.
//!
//! ```toml
//! [dependencies]
//! paxos-server = { git = "URL", rev = "COMMIT" }
//! anyhow = "1"
//! clap = { version = "4", features = ["derive"] }
//! serde = { version = "1", features = ["derive"] }
//!
//! [dev-dependencies]
//! paxos-server = { git = "URL", rev = "COMMIT", features = ["simulation"] }
//! ```

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context;
use clap::Parser;
use paxos_server::{Node, StateMachine, args, client::blocking::Client, cluster};
use serde::{Deserialize, Serialize};

// ANCHOR: bank
/// The balance of each account.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Bank(BTreeMap<String, u128>);

#[derive(Serialize, Deserialize)]
enum Command {
    Deposit { to: String, amount: u64 },
    Transfer { from: String, to: String, amount: u64 },
}

impl StateMachine for Bank {
    const NAME: &'static str = "bank/1";
    type Command = Command;
    type Query = String;
    type Answer = Result<u128, String>;

    fn apply(&mut self, command: Command) -> Result<u128, String> {
        let (to, amount) = match command {
            Command::Deposit { to, amount } => (to, amount),
            Command::Transfer { from, to, amount } => {
                let balance = self.0.get_mut(&from).ok_or_else(|| format!("{from} has no account"))?;
                *balance = balance.checked_sub(amount.into()).ok_or_else(|| format!("{from} has only {balance}"))?;
                (to, amount)
            }
        };

        let balance = self.0.entry(to).or_default();
        *balance += u128::from(amount); // a `u128` is wide enough that this can't overflow
        Ok(*balance)
    }

    fn read(&self, account: String) -> Result<u128, String> {
        self.0.get(&account).copied().ok_or_else(|| format!("{account} has no account"))
    }
}
// ANCHOR_END: bank

/// A replicated bank.
#[derive(Parser)]
enum Cli {
    /// Run three nodes on this machine
    Cluster {
        /// The directory for the cluster's data
        dir: PathBuf,
    },
    /// Run a single node, as `cluster` does for each of its nodes
    Node(Box<Node>),
    /// Add money to an account
    Deposit {
        /// The directory of a running cluster
        dir: PathBuf,
        /// The account that receives the money
        to: String,
        /// The amount, as a whole number
        amount: u64,
    },
    /// Move money from one account to another
    Transfer {
        /// The directory of a running cluster
        dir: PathBuf,
        /// The account that pays the money
        from: String,
        /// The account that receives the money
        to: String,
        /// The amount, as a whole number
        amount: u64,
    },
    /// Print an account's balance
    Balance {
        /// The directory of a running cluster
        dir: PathBuf,
        /// The name of the account
        account: String,
    },
}

fn open_client(dir: &Path) -> anyhow::Result<Client> {
    Client::open(dir).with_context(|| format!("cannot open the cluster in the directory `{}`", dir.display()))
}

/// Prints a node's error, and returns the exit code that `node --help` lists for a failure.
fn report_node_failure(error: anyhow::Error) -> ExitCode {
    paxos_server::lines::on_stderr(format_args!("error: {error:#}"));
    ExitCode::from(4)
}

fn main() -> anyhow::Result<ExitCode> {
    let response = match args::parse() {
        Cli::Cluster { dir } => return cluster::run::<Bank>(&dir).map(|()| ExitCode::SUCCESS),
        Cli::Node(node) => return Ok(node.run_with::<Bank>().unwrap_or_else(report_node_failure)),
        Cli::Deposit { dir, to, amount } => open_client(&dir)?.apply::<Bank>(&Command::Deposit { to, amount })?,
        Cli::Transfer { dir, from, to, amount } => {
            open_client(&dir)?.apply::<Bank>(&Command::Transfer { from, to, amount })?
        }
        Cli::Balance { dir, account } => open_client(&dir)?.ask::<Bank>(&account)?,
    };

    match response {
        Ok(balance) => println!("{balance}"),
        Err(reason) => anyhow::bail!(reason),
    }
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    // ANCHOR: test
    #[test]
    fn all_nodes_have_the_same_accounts() {
        let account = |number| format!("account {}", number % 5);
        let simulation = paxos_server::Simulation::<Bank>::new(move |number| match number % 3 {
            0 => Command::Deposit { to: account(number / 3), amount: number % 100 },
            _ => Command::Transfer { from: account(number / 3), to: account(number / 7), amount: number % 100 },
        });
        simulation.queries(account).run(0..20);
    }
    // ANCHOR_END: test
}
