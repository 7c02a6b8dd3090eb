//! Creates the directory of a local cluster.
//!
//! A program can be killed while it does this. So a file marks the directory as incomplete until all files are written.

use std::{
    collections::BTreeMap,
    fs::{self, DirEntry, File, TryLockError},
    io::{self, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::Path,
    thread,
    time::Duration,
};

use anyhow::{Context, anyhow, bail};
use paxos_node::{Key, Store, create_directory, free_addresses, private_file, sync_directory};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;

use super::{
    LocalCluster,
    description::{KEY, NEW_DESCRIPTION},
};
use crate::Protocol;

impl LocalCluster {
    /// Locks `directory` before a program creates or runs a cluster there, so that no other program can run it. The
    /// lock lasts until the returned file is dropped. Other files in the directory are not changed. There is one
    /// exception: if a complete cluster still has the mark `unfinished`, the mark is removed.
    ///
    /// # Errors
    ///
    /// If another program runs the cluster, if the files of the cluster are invalid, if the directory contains other
    /// files but no cluster, or if the lock cannot be written.
    pub fn lock(directory: &Path) -> anyhow::Result<File> {
        check(directory)?; // before anything is written there
        create_directory(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        let lock = private_file().write(true).create(true).truncate(false).open(directory.join(LOCK));
        let lock = lock.with_context(|| format!("cannot write to {}", directory.display()))?;
        match lock_exclusively(&lock) {
            Ok(()) if Self::exists(directory) => finish(directory).map(|()| lock),
            Ok(()) => Ok(lock),
            Err(TryLockError::WouldBlock) => {
                bail!("another program is already running the cluster in {}", directory.display())
            }
            Err(TryLockError::Error(error)) => Err(error).context("cannot lock the directory"),
        }
    }

    /// Whether a program runs this cluster now. It then starts the nodes that join on this machine.
    pub fn is_running(&self) -> bool {
        let lock = File::open(self.directory.join(LOCK));
        lock.is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// Creates a cluster of `nodes` nodes in `directory`, with new data directories. The nodes use free ports, or
    /// `port` and the next ones. All nodes are founding members.
    ///
    /// An incomplete cluster is never used. If an earlier program was killed while it created a cluster here, the nodes
    /// of that cluster have never voted. So its files are removed, and the cluster is created again.
    ///
    /// # Errors
    ///
    /// If the directory contains a complete cluster or other files, if the rule does not fit the number of nodes, if no
    /// port is free, or if files cannot be written.
    pub fn create(
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        nodes: u8,
        port: Option<u16>,
    ) -> anyhow::Result<Self> {
        Self::create_for(None, directory, protocol, rule, nodes, port)
    }

    /// Creates a cluster like [`create`](Self::create), for the state machine with this name.
    ///
    /// # Errors
    ///
    /// The same as for [`create`](Self::create).
    pub fn create_for(
        machine: Option<&str>,
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        nodes: u8,
        port: Option<u16>,
    ) -> anyhow::Result<Self> {
        Self::create_with(machine, directory, protocol, rule, nodes, port, None)
    }

    /// Creates a cluster. With `restore`, this function creates the data of each node.
    pub(crate) fn create_with(
        machine: Option<&str>,
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        nodes: u8,
        port: Option<u16>,
        restore: Option<CreateNode<'_>>,
    ) -> anyhow::Result<Self> {
        check(directory)?;
        if restore.is_none() && fs::read_to_string(directory.join(UNFINISHED)).is_ok_and(|text| text == RESTORING) {
            bail!(
                "an earlier restore into {} was interrupted\nhelp: run the restore again, or remove the directory",
                directory.display()
            );
        }
        let members = addresses(nodes, port)?;
        create_directory(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        remove_unfinished(directory).with_context(|| format!("cannot clear {}", directory.display()))?;
        begin(directory, if restore.is_some() { RESTORING } else { MARK })
            .with_context(|| format!("cannot write to {}", directory.display()))?;
        let key = Key::generate().context("cannot generate a random cluster key")?;
        write_private(&directory.join(KEY), &(key.to_hex() + "\n")).context("cannot write the key")?;
        let name = format!("local-{}", &Key::generate()?.to_hex()[..8]);
        let cluster = Self {
            directory: directory.to_owned(),
            name,
            protocol,
            machine: machine.map(str::to_owned),
            rule,
            key: Some(key),
            members,
            members_file: None,
            options: Vec::new(),
            record: None,
        };
        for &id in cluster.members.keys() {
            restore.unwrap_or(&Self::create_node)(&cluster, id)?;
        }
        cluster.describe()?;
        finish(&cluster.directory)?;
        Ok(cluster)
    }

    /// Checks that the nodes of a new cluster can use `port` and the next ones. This writes no files, so a program can
    /// call it before [`lock`](Self::lock).
    ///
    /// # Errors
    ///
    /// If one of the ports is not free.
    pub fn check_ports(nodes: u8, port: u16) -> anyhow::Result<()> {
        addresses(nodes, Some(port)).map(drop)
    }

    /// Marks a node as a founding member, and creates an empty log with its identity. If its directory is empty later,
    /// the node has lost its data.
    fn create_node(&self, id: NodeId) -> anyhow::Result<()> {
        let data = self.data(id);
        crate::found(&data).with_context(|| format!("cannot write to {}", data.display()))?;
        // The log has no records yet, so their type does not matter.
        Store::<()>::open(&data, self.identity(id, &self.quorums()?))?;
        Ok(())
    }

    /// Gives each node a new port that is free now. No node may be running, because a node reads the addresses only
    /// when it starts.
    ///
    /// # Errors
    ///
    /// If no port is free, if `cluster.toml` cannot be written, or if the members have changed.
    pub fn move_to_free_ports(&mut self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.members_file.is_none(),
            "cannot choose new ports, because the membership has changed\nhelp: edit the ports in cluster.toml"
        );
        let nodes = u8::try_from(self.members.len()).expect("a cluster has few members");
        self.members = addresses(nodes, None)?;
        self.describe()
    }
}

type CreateNode<'a> = &'a dyn Fn(&LocalCluster, NodeId) -> anyhow::Result<()>;

/// Checks that `directory` contains a valid cluster, or that a cluster can be created there.
fn check(directory: &Path) -> anyhow::Result<()> {
    if LocalCluster::exists(directory) {
        return LocalCluster::open(directory).map(drop);
    }
    if is_unfinished(directory) {
        return Ok(());
    }
    let entries = match entries(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", directory.display())),
    };
    for entry in entries {
        let name = entry.file_name();
        // The lock of a cluster is an empty file, so a file `lock` with content belongs to the user. If the mark is
        // incomplete, the program was killed before it wrote anything else, so there must be no other files.
        let is_lock = name == LOCK && entry.metadata().is_ok_and(|found| found.is_file() && found.len() == 0);
        let is_mark = name == UNFINISHED && fs::read_to_string(entry.path()).is_ok_and(|text| MARK.starts_with(&text));
        if !is_lock && !is_mark {
            bail!(
                "the directory {} has no cluster in it, but isn't empty: it contains {name:?}\n\
                 help: use a new or empty directory",
                directory.display()
            );
        }
    }
    Ok(())
}

/// Whether a directory is empty or does not exist, so that a command can use it for new files.
pub fn is_empty(directory: &Path) -> bool {
    entries(directory).map_or_else(|error| error.kind() == io::ErrorKind::NotFound, |mut all| all.next().is_none())
}

/// The entries of a directory. `lost+found` is left out, because a new volume contains it.
fn entries(directory: &Path) -> io::Result<impl Iterator<Item = DirEntry>> {
    Ok(fs::read_dir(directory)?.filter_map(Result::ok).filter(|entry| entry.file_name() != "lost+found"))
}

/// Marks all files in `directory` as those of an incomplete cluster, until the mark is removed.
fn begin(directory: &Path, text: &str) -> io::Result<()> {
    let mut mark = File::create(directory.join(UNFINISHED))?;
    mark.write_all(text.as_bytes())?;
    mark.sync_all()?;
    sync_directory(directory)
}

/// Removes the mark `unfinished` if a complete cluster still has it. If the mark stayed and `cluster.toml` were moved
/// away, the next start would take the cluster for an incomplete one, and delete the data of its nodes.
fn finish(directory: &Path) -> anyhow::Result<()> {
    let mark = directory.join(UNFINISHED);
    match fs::remove_file(&mark) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("cannot remove {}", mark.display()))
        }
        _ => Ok(()),
    }
}

/// Whether `directory` contains a cluster that was not created completely.
fn is_unfinished(directory: &Path) -> bool {
    !LocalCluster::exists(directory)
        && fs::read_to_string(directory.join(UNFINISHED)).is_ok_and(|text| text == MARK || text == RESTORING)
}

/// Removes the files of an incomplete cluster. The mark is removed last. So if this is interrupted, the next start can
/// remove the rest.
fn remove_unfinished(directory: &Path) -> io::Result<()> {
    if !is_unfinished(directory) {
        return Ok(());
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        if NodeSet::first(MAX_NODES).into_iter().any(|id| name == id.to_string().as_str()) {
            fs::remove_dir_all(entry.path())?;
        } else if name == KEY || name == NEW_DESCRIPTION {
            fs::remove_file(entry.path())?;
        }
    }
    fs::remove_file(directory.join(UNFINISHED))
}

/// Selects a free address for each node. The first node gets the given port, and the other nodes get the next ones.
fn addresses(nodes: u8, port: Option<u16>) -> anyhow::Result<BTreeMap<NodeId, SocketAddr>> {
    let nodes = NodeSet::first(nodes);
    let Some(first) = port else { return Ok(free_addresses(nodes)?) };
    let address = |id: NodeId| {
        let port = first.checked_add(u16::from(id.0 - 1)).with_context(|| {
            format!("--port is too high: the nodes use consecutive ports, so {id} would need one above 65535")
        })?;
        let free = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            anyhow!("cannot use port {port}: {error}\nhelp: choose another --port, or omit it to use free ports")
        })?;
        Ok((id, free.local_addr()?))
    };
    nodes.iter().map(address).collect()
}

/// Locks `file`, unless another program holds it exclusively. [`LocalCluster::is_running`] takes a shared lock for a
/// moment, and a client that asks that question must not keep the cluster from starting, so this waits for such a lock.
fn lock_exclusively(file: &File) -> Result<(), TryLockError> {
    for _ in 0..LOCK_ATTEMPTS {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => file.try_lock_shared()?,
            result => return result,
        }
        file.unlock().map_err(TryLockError::Error)?;
        thread::sleep(LOCK_RETRY_INTERVAL);
    }
    Err(TryLockError::WouldBlock)
}

fn write_private(file: &Path, text: &str) -> io::Result<()> {
    let mut file = private_file().write(true).create_new(true).open(file)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

/// Maximum number of nodes in a local cluster.
pub const MAX_NODES: u8 = 15;
const LOCK: &str = "lock";
const LOCK_ATTEMPTS: u32 = 2000;
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(10);
const UNFINISHED: &str = "unfinished";
/// The content of the file `unfinished`. It is compared with the files that released versions have left behind, so it
/// cannot change.
const MARK: &str =
    "A cluster is being founded here. If it is not finished, `paxos cluster` removes it and begins anew.\n";
/// Its content during a restore, which cannot change either. An empty cluster must not take the place of the restored
/// one.
const RESTORING: &str = "A backup is being restored here. If it is not finished, repeat `paxos restore`.\n";

#[cfg(test)]
mod tests {
    use super::{super::description::DESCRIPTION, *};

    /// Creates a cluster with the default quorums of its protocol.
    fn create(directory: &Path, protocol: Protocol, nodes: u8) -> anyhow::Result<LocalCluster> {
        LocalCluster::create(directory, protocol, protocol.quorums(), nodes, None)
    }

    #[test]
    fn files_of_the_user_are_not_changed() {
        for (name, text, is_accepted) in
            [("lock", "", true), ("lock", "mine", false), ("notes", "", false), (DESCRIPTION, "mine", false)]
        {
            let directory = tempfile::tempdir().unwrap();
            let file = directory.path().join(name);
            fs::write(&file, text).unwrap();
            assert_eq!(LocalCluster::lock(directory.path()).is_ok(), is_accepted, "{name}: {text:?}");
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }
        let directory = tempfile::tempdir().unwrap();
        assert!(check(directory.path()).is_ok(), "an empty directory");
        fs::create_dir(directory.path().join("lost+found")).unwrap();
        assert!(check(directory.path()).is_ok(), "a new volume");
        assert!(check(&directory.path().join("new")).is_ok());
    }

    #[test]
    fn an_incomplete_cluster_is_created_again() {
        let created = |prepare: fn(&Path)| {
            let directory = tempfile::tempdir().unwrap();
            prepare(directory.path());
            create(directory.path(), Protocol::Multi, 3).map(|cluster| {
                assert_eq!(LocalCluster::open(directory.path()).unwrap().members, cluster.members);
                assert!(!directory.path().join(UNFINISHED).exists());
            })
        };
        let all_but_its_description = |directory: &Path| {
            create(directory, Protocol::Multi, 15).unwrap();
            fs::remove_file(directory.join(DESCRIPTION)).unwrap();
        };
        assert!(created(all_but_its_description).is_err(), "without the mark, the files can belong to the user");
        created(|directory| begin(directory, MARK).unwrap()).unwrap();
        created(|directory| fs::write(directory.join(UNFINISHED), "").unwrap()).unwrap();
        created(|directory| {
            create(directory, Protocol::Multi, 15).unwrap();
            fs::rename(directory.join(DESCRIPTION), directory.join(NEW_DESCRIPTION)).unwrap();
            begin(directory, MARK).unwrap();
        })
        .unwrap();
        assert!(created(|directory| fs::write(directory.join(UNFINISHED), "mine").unwrap()).is_err());
        assert!(created(|directory| begin(directory, RESTORING).unwrap()).is_err());
        let empty_beside_a_key = |directory: &Path| {
            fs::write(directory.join(UNFINISHED), "").unwrap();
            fs::write(directory.join(KEY), "mine").unwrap();
        };
        assert!(created(empty_beside_a_key).is_err());
    }

    #[test]
    fn the_marks_of_released_versions_are_recognised() {
        let founding =
            "A cluster is being founded here. If it is not finished, `paxos cluster` removes it and begins anew.\n";
        let restoring = "A backup is being restored here. If it is not finished, repeat `paxos restore`.\n";
        for (mark, is_replaced) in [(founding, true), (restoring, false)] {
            let directory = tempfile::tempdir().unwrap();
            fs::write(directory.path().join("unfinished"), mark).unwrap();
            fs::write(directory.path().join(KEY), "incomplete").unwrap();
            assert!(LocalCluster::lock(directory.path()).is_ok(), "{mark}");
            assert_eq!(create(directory.path(), Protocol::Multi, 3).is_ok(), is_replaced, "{mark}");
        }
    }

    #[test]
    fn a_complete_cluster_with_the_mark_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let cluster = create(directory.path(), Protocol::Multi, 3).unwrap();
        begin(directory.path(), MARK).unwrap(); // as if the process was killed before it removed the mark
        assert!(!is_unfinished(directory.path()));
        remove_unfinished(directory.path()).unwrap();
        for _ in 0..2 {
            LocalCluster::lock(directory.path()).unwrap();
            assert!(!directory.path().join(UNFINISHED).exists());
        }
        assert_eq!(LocalCluster::open(directory.path()).unwrap().members, cluster.members);
    }

    #[test]
    fn changed_members_quorums_and_names_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let cluster = create(directory.path(), Protocol::Multi, 3).unwrap();
        let written = fs::read_to_string(cluster.description()).unwrap();
        let check = |change: &dyn Fn(&str) -> String, expected: &str| {
            fs::write(cluster.description(), change(&written)).unwrap();
            let error = LocalCluster::open(directory.path()).and_then(|cluster| cluster.check_data()).err();
            let error = error.map(|error| error.to_string()).unwrap_or_default();
            assert!(error.contains(expected) && error.is_empty() == expected.is_empty(), "{expected}: {error}");
        };
        let third = cluster.members[&NodeId(3)];
        check(&str::to_owned, "");
        check(&|text| text.to_owned() + "4 = \"127.0.0.1:1\"\n", "quorums \"{n1,n2,n3,n4} 3 of 4");
        check(&|text| text.replace(&format!("3 = \"{third}\"\n"), ""), "{n1,n2}");
        check(&|text| text.replace("\"majority\"", "\"flexible:3,1\""), "never change");
        check(&|text| text.replace("\"multi\"", "\"raft\""), "protocol \"raft-log/1\"");
        check(&|text| text.replace("\"local-", "\"my-"), "cluster name \"my-");
        check(&|text| text.replace("\n3 = ", "\nn3 = "), "");
        check(&|text| text.to_owned() + &format!("4 = \"{third}\"\n"), "n3 and n4 have the same");
        // A node without data has no earlier members to compare with. So its missing data is not an error here.
        fs::remove_dir_all(cluster.data(NodeId(1))).unwrap();
        check(&str::to_owned, "");
    }

    #[test]
    fn a_cluster_with_new_ports_keeps_its_identity() {
        let directory = tempfile::tempdir().unwrap();
        let created = create(directory.path(), Protocol::Raft, 3).unwrap();
        let _held = created.members.values().map(|at| TcpListener::bind(at).unwrap()).collect::<Vec<_>>();
        LocalCluster::open(directory.path()).unwrap().move_to_free_ports().unwrap();
        let moved = LocalCluster::open(directory.path()).unwrap();
        assert!(moved.name == created.name && moved.key == created.key && moved.protocol == created.protocol);
        assert!(moved.members.keys().eq(created.members.keys()));
        assert!(moved.members.values().all(|at| !created.members.values().any(|before| before == at)));
    }

    #[test]
    fn a_client_that_checks_the_lock_does_not_keep_the_cluster_from_starting() {
        let directory = tempfile::tempdir().unwrap();
        let client = File::create(directory.path().join(LOCK)).unwrap();
        client.lock_shared().unwrap();

        thread::scope(|scope| {
            let starting = scope.spawn(|| LocalCluster::lock(directory.path()));
            // This only makes it likely that the first attempt meets the client's lock. Either order must succeed.
            thread::sleep(10 * LOCK_RETRY_INTERVAL);
            client.unlock().unwrap();
            starting.join().unwrap().unwrap();
        });
    }

    #[test]
    fn only_one_program_has_the_lock_and_it_writes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        create(directory.path(), Protocol::Multi, 3).unwrap();
        fs::write(directory.path().join(LOCK), "mine").unwrap();
        let _held = LocalCluster::lock(directory.path()).unwrap();
        assert_eq!(fs::read_to_string(directory.path().join(LOCK)).unwrap(), "mine");
        assert!(LocalCluster::lock(directory.path()).is_err());
    }
}
