//! Creates and locks the directory of a local cluster.
//!
//! The program may be killed partway through, so a marker file named `unfinished` flags the directory as incomplete
//! until all files have been written.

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
use paxos_host::start::RESTORE_DIRECTORY;
use paxos_node::{Identity, Key, KeyError, KnownNodes, Store, StoreError, free_addresses};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_wal::{create_directory, private_file, sync_directory};

use super::{
    LocalCluster,
    local_cluster::{KEY_FILE, TEMP_DESCRIPTION_FILE},
};
use crate::Protocol;

impl LocalCluster {
    /// Locks `directory` so that no other program can run the cluster in it. Call this before creating or running a
    /// cluster. The lock is held until the returned file is dropped.
    ///
    /// Other files in the directory are left unchanged, except that a leftover `unfinished` marker is removed from a
    /// complete cluster.
    ///
    /// # Errors
    ///
    /// Fails if another program is running the cluster, if the cluster's files are invalid, if the directory contains
    /// other files but no cluster, or if the lock file can't be written.
    pub fn lock(directory: &Path) -> anyhow::Result<File> {
        check_directory(directory)?; // must come before any write to the directory
        create_directory(directory).with_context(|| format!("cannot create {}", directory.display()))?;

        let open_result = private_file().write(true).create(true).truncate(false).open(directory.join(LOCK_FILE));
        let lock_file = open_result.with_context(|| format!("cannot write to {}", directory.display()))?;

        match lock_exclusively(&lock_file) {
            Ok(()) if Self::exists(directory) => remove_marker(directory).map(|()| lock_file),
            Ok(()) => Ok(lock_file),
            Err(TryLockError::WouldBlock) => {
                bail!("another program is already running the cluster in {}", directory.display())
            }
            Err(TryLockError::Error(error)) => Err(error).context("cannot lock the directory"),
        }
    }

    /// Whether a program is currently running this cluster. If so, that program also starts any nodes that join on this
    /// machine.
    pub fn is_running(&self) -> bool {
        let lock_file = File::open(self.directory.join(LOCK_FILE));
        lock_file.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// Creates a cluster of `node_count` nodes in `directory`, each with a new data directory. The nodes use
    /// consecutive ports starting at `port`, or any free ports if it is `None`. All nodes are founding members.
    ///
    /// If an earlier program was killed while creating a cluster here, its files are removed first, provided that its
    /// nodes' logs show that they have never promised or voted.
    ///
    /// # Errors
    ///
    /// Fails if the directory contains a complete cluster, an interrupted restore or unrelated files, if the quorum
    /// rule doesn't fit the number of nodes, if no port is free, or if the files can't be written or kept private.
    pub fn create(
        machine: Option<&str>,
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        node_count: u8,
        port: Option<u16>,
    ) -> anyhow::Result<Self> {
        Self::create_with(machine, directory, protocol, rule, node_count, port, None)
    }

    /// Creates a cluster. A restore passes two functions: one creates each node's data instead of an empty log, and the
    /// other recognises the logs of an earlier attempt.
    pub(crate) fn create_with(
        machine: Option<&str>,
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        node_count: u8,
        port: Option<u16>,
        restore: Option<(CreateNode<'_>, IsLogUnused)>,
    ) -> anyhow::Result<Self> {
        let (restore_node, is_restored_log_unused) = restore.unzip();
        if Self::exists(directory) {
            bail!(
                "{} already contains a cluster\nhelp: open that cluster, or use another directory",
                directory.display()
            );
        }
        check_directory(directory)?;
        if restore_node.is_none()
            && fs::read_to_string(directory.join(MARKER_FILE)).is_ok_and(|text| text == RESTORING_MARKER_TEXT)
        {
            bail!(
                "an earlier restore into {} was interrupted\nhelp: run the restore again, or remove the directory",
                directory.display()
            );
        }
        let members = pick_addresses(node_count, port)?;

        create_directory(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        remove_unfinished_cluster(directory, is_restored_log_unused)
            .with_context(|| format!("cannot clear {}", directory.display()))?;
        let marker_text = if restore_node.is_some() { RESTORING_MARKER_TEXT } else { CREATING_MARKER_TEXT };
        write_marker(directory, marker_text).with_context(|| format!("cannot write to {}", directory.display()))?;

        let key = create_key(directory)?;
        let name = format!("local-{}", &Key::generate()?.to_hex()[..8]); // the second key only supplies random digits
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

        let create_node_data = restore_node.unwrap_or(&Self::create_founding_node);
        for &id in cluster.members.keys() {
            create_node_data(&cluster, id)?;
        }

        // Once `cluster.toml` exists, the cluster counts as complete.
        cluster.write_description()?;
        remove_marker(&cluster.directory)?;
        Ok(cluster)
    }

    /// Checks that `node_count` consecutive ports starting at `port` are free. This doesn't write any files, so it can
    /// be called before [`lock`](Self::lock).
    ///
    /// # Errors
    ///
    /// Fails if one of the ports isn't free.
    pub fn check_ports(node_count: u8, port: u16) -> anyhow::Result<()> {
        pick_addresses(node_count, Some(port)).map(drop)
    }

    /// Marks a node as a founding member and creates an empty log that holds its identity. If the node's directory is
    /// found empty later, the node must have lost its data.
    fn create_founding_node(&self, id: NodeId) -> anyhow::Result<()> {
        let data_directory = self.data(id);
        paxos_node::create_founding_marker(&data_directory)
            .with_context(|| format!("cannot write to {}", data_directory.display()))?;
        // The log has no records yet, so the record type doesn't matter.
        Store::<()>::create(&data_directory, self.identity(id, &self.quorums()?))?;
        Ok(())
    }

    /// Assigns each node a new port that is currently free. All nodes must be stopped, because a node reads the
    /// addresses only at startup.
    ///
    /// # Errors
    ///
    /// Fails if no port is free, if `cluster.toml` can't be written, or if the membership has changed.
    pub fn move_to_free_ports(&mut self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.members_file.is_none(),
            "cannot choose new ports, because the membership has changed\nhelp: edit the ports in cluster.toml"
        );

        let node_count = u8::try_from(self.members.len()).expect("a cluster has few members");
        self.members = pick_addresses(node_count, None)?;
        self.write_description()
    }
}

/// A function that creates the data directory of one node.
type CreateNode<'a> = &'a dyn Fn(&LocalCluster, NodeId) -> anyhow::Result<()>;

/// A function that tells whether the log in a data directory is still as it was created.
type IsLogUnused = fn(&Path, Identity) -> Result<bool, StoreError>;

/// Checks that `directory` either contains a valid cluster or can be used to create one.
fn check_directory(directory: &Path) -> anyhow::Result<()> {
    if LocalCluster::exists(directory) {
        return LocalCluster::open(directory).map(drop);
    }
    if is_unfinished(directory) {
        return Ok(());
    }

    let entries = match list_entries(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", directory.display())),
    };

    for entry in entries {
        let name = entry.file_name();
        // A cluster's lock file is empty, so a `lock` with any content belongs to the user. A partly written marker
        // means that the program was killed before it wrote anything else, so there must be no other files.
        let is_lock =
            name == LOCK_FILE && entry.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0);
        let is_marker = name == MARKER_FILE
            && fs::read_to_string(entry.path()).is_ok_and(|text| CREATING_MARKER_TEXT.starts_with(&text));
        if !is_lock && !is_marker {
            bail!(
                "the directory {} has no cluster in it, but isn't empty: it contains {name:?}\n\
                 help: use a new or empty directory",
                directory.display()
            );
        }
    }
    Ok(())
}

/// Whether `directory` is empty or doesn't exist, in which case a command can use it for new files.
pub fn is_empty(directory: &Path) -> bool {
    match list_entries(directory) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

/// Lists a directory's entries, except for `lost+found`, which even a new volume contains.
fn list_entries(directory: &Path) -> io::Result<impl Iterator<Item = DirEntry>> {
    Ok(fs::read_dir(directory)?.filter_map(Result::ok).filter(|entry| entry.file_name() != "lost+found"))
}

/// Writes the marker that flags the files in `directory` as belonging to an incomplete cluster.
fn write_marker(directory: &Path, text: &str) -> io::Result<()> {
    let mut marker = File::create(directory.join(MARKER_FILE))?;
    marker.write_all(text.as_bytes())?;
    marker.sync_all()?;
    sync_directory(directory)
}

/// Removes the marker from a complete cluster, if it is still there. If the marker stayed and `cluster.toml` were later
/// moved away, the next start would mistake the cluster for an incomplete one.
fn remove_marker(directory: &Path) -> anyhow::Result<()> {
    let marker = directory.join(MARKER_FILE);
    match fs::remove_file(&marker) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("cannot remove {}", marker.display()))
        }
        _ => Ok(()),
    }
}

/// Whether `directory` contains a cluster whose creation was interrupted.
fn is_unfinished(directory: &Path) -> bool {
    !LocalCluster::exists(directory)
        && fs::read_to_string(directory.join(MARKER_FILE))
            .is_ok_and(|text| text == CREATING_MARKER_TEXT || text == RESTORING_MARKER_TEXT)
}

/// Removes the files of an incomplete cluster. The marker goes last, so that the next start can finish the job if this
/// one is interrupted.
fn remove_unfinished_cluster(directory: &Path, is_restored_log_unused: Option<IsLogUnused>) -> anyhow::Result<()> {
    if !is_unfinished(directory) {
        return Ok(());
    }

    // The marker alone isn't enough evidence, because it can be left behind in a complete cluster.
    let is_restore = fs::read_to_string(directory.join(MARKER_FILE))? == RESTORING_MARKER_TEXT;
    let is_log_unused = is_restored_log_unused.filter(|_| is_restore).unwrap_or(has_no_records);
    for id in (0..NodeId::LIMIT).map(NodeId) {
        if !is_unused(&directory.join(id.to_string()), is_log_unused)? {
            bail!(
                "it has no cluster.toml, but {id} has run before and may hold acknowledged writes\n\
                 help: put cluster.toml back, or use another directory"
            );
        }
    }

    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        // Each node's data directory is named after the node.
        if NodeSet::first(MAX_NODES).into_iter().any(|id| name == id.to_string().as_str()) {
            fs::remove_dir_all(entry.path())?;
        } else if name == KEY_FILE || name == TEMP_DESCRIPTION_FILE {
            fs::remove_file(entry.path())?;
        }
    }

    Ok(fs::remove_file(directory.join(MARKER_FILE))?)
}

/// Whether a node's directory holds only what creating or restoring a cluster puts there.
fn is_unused(data_directory: &Path, is_log_unused: IsLogUnused) -> Result<bool, StoreError> {
    let Some(identity) = Identity::of_log(data_directory) else {
        // The log was either never written, or was damaged or moved after the node had run.
        return Ok(!KnownNodes::exist_in(data_directory) || data_directory.join(RESTORE_DIRECTORY).exists());
    };
    is_log_unused(data_directory, identity)
}

fn has_no_records(data_directory: &Path, identity: Identity) -> Result<bool, StoreError> {
    // Any record counts, so its type doesn't matter.
    match Store::<()>::open(data_directory, identity) {
        Ok((_, records)) => Ok(records.is_empty()),
        Err(StoreError::Unreadable { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Picks a free address for each node. If `port` is given, the nodes get consecutive ports starting there.
fn pick_addresses(node_count: u8, port: Option<u16>) -> anyhow::Result<BTreeMap<NodeId, SocketAddr>> {
    let nodes = NodeSet::first(node_count);
    let Some(first_port) = port else { return Ok(free_addresses(nodes)?) };

    let address_of = |id: NodeId| {
        let port = first_port.checked_add(u16::from(id.0 - 1)).with_context(|| {
            format!("--port is too high: the nodes use consecutive ports, so {id} would need one above 65535")
        })?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            anyhow!("cannot use port {port}: {error}\nhelp: choose another --port, or omit it to use free ports")
        })?;
        Ok((id, listener.local_addr()?))
    };
    nodes.iter().map(address_of).collect()
}

/// Locks `file` unless another program holds it exclusively. If the lock is only shared, this waits for it:
/// [`LocalCluster::is_running`] briefly takes a shared lock, and a client that calls it must not keep the cluster from
/// starting.
fn lock_exclusively(file: &File) -> Result<(), TryLockError> {
    // If a shared lock succeeds where the exclusive one failed, nobody holds the lock exclusively, so retry.
    for _ in 0..MAX_LOCK_ATTEMPTS {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => file.try_lock_shared()?,
            result => return result,
        }
        file.unlock().map_err(TryLockError::Error)?;
        thread::sleep(LOCK_RETRY_INTERVAL);
    }
    Err(TryLockError::WouldBlock)
}

/// Creates the key of the unfinished cluster in `directory`, and reads it back as the nodes will. If they would reject
/// it for its permissions, the unfinished cluster is removed.
fn create_key(directory: &Path) -> anyhow::Result<Key> {
    let file = directory.join(KEY_FILE);
    let key = Key::generate().context("cannot generate a random cluster key")?;
    write_private_file(&file, &(key.to_hex() + "\n")).context("cannot write the key")?;

    match Key::read(&file) {
        Err(KeyError::NotPrivate(_)) => {
            remove_unfinished_cluster(directory, None)
                .with_context(|| format!("cannot clear {}", directory.display()))?;
            bail!(
                "cannot keep the cluster key in {} private, because the file system there ignores permissions\n\
                 help: use a directory on another file system, such as one in your home directory\n\
                 note: an option such as --cluster or --data selects the directory, or TMPDIR if it is a temporary one",
                directory.display()
            )
        }
        result => Ok(result?),
    }
}

/// Writes and syncs a new file that only its owner can read.
fn write_private_file(path: &Path, text: &str) -> io::Result<()> {
    let mut file = private_file().write(true).create_new(true).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

/// The maximum number of nodes in a local cluster.
pub const MAX_NODES: u8 = 15;
const LOCK_FILE: &str = "lock";
/// With [`LOCK_RETRY_INTERVAL`], this allows about 20 seconds for shared locks to be released.
const MAX_LOCK_ATTEMPTS: u32 = 2000;
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(10);
const MARKER_FILE: &str = "unfinished";
/// The marker's content while a new cluster is being created. It must not change, because it is compared with the
/// markers that released versions have left behind.
const CREATING_MARKER_TEXT: &str =
    "A cluster is being founded here. If it is not finished, `paxos cluster` removes it and begins anew.\n";
/// The marker's content during a restore, which must not change either. It keeps an empty cluster from being created in
/// place of an interrupted restore.
const RESTORING_MARKER_TEXT: &str = "A backup is being restored here. If it is not finished, repeat `paxos restore`.\n";

#[cfg(test)]
mod tests {
    use super::{super::local_cluster::DESCRIPTION_FILE, *};

    /// Creates a cluster with the protocol's default quorums.
    fn create_cluster(directory: &Path, protocol: Protocol, node_count: u8) -> anyhow::Result<LocalCluster> {
        LocalCluster::create(None, directory, protocol, protocol.quorums(), node_count, None)
    }

    #[test]
    fn locking_leaves_the_users_files_unchanged() {
        for (name, text, is_accepted) in
            [("lock", "", true), ("lock", "mine", false), ("notes", "", false), (DESCRIPTION_FILE, "mine", false)]
        {
            let directory = tempfile::tempdir().unwrap();
            let file = directory.path().join(name);
            fs::write(&file, text).unwrap();

            assert_eq!(LocalCluster::lock(directory.path()).is_ok(), is_accepted, "{name}: {text:?}");
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }

        let directory = tempfile::tempdir().unwrap();
        assert!(check_directory(directory.path()).is_ok(), "an empty directory");
        fs::create_dir(directory.path().join("lost+found")).unwrap();
        assert!(check_directory(directory.path()).is_ok(), "a new volume");
        assert!(check_directory(&directory.path().join("new")).is_ok());
    }

    #[test]
    fn an_incomplete_cluster_is_recreated() {
        // Prepares a directory, tries to create a cluster in it, and checks the cluster if that succeeds.
        let create_with_leftovers = |prepare: fn(&Path)| {
            let directory = tempfile::tempdir().unwrap();
            prepare(directory.path());
            create_cluster(directory.path(), Protocol::Multi, 3).map(|cluster| {
                assert_eq!(LocalCluster::open(directory.path()).unwrap().members, cluster.members);
                assert!(!directory.path().join(MARKER_FILE).exists());
            })
        };

        let cluster_without_description = |directory: &Path| {
            create_cluster(directory, Protocol::Multi, 15).unwrap();
            fs::remove_file(directory.join(DESCRIPTION_FILE)).unwrap();
        };
        assert!(
            create_with_leftovers(cluster_without_description).is_err(),
            "without the mark, the files can belong to the user"
        );

        // An interrupted creation leaves a marker, which may be empty, and possibly most of the cluster's files.
        create_with_leftovers(|directory| write_marker(directory, CREATING_MARKER_TEXT).unwrap()).unwrap();
        create_with_leftovers(|directory| fs::write(directory.join(MARKER_FILE), "").unwrap()).unwrap();
        create_with_leftovers(|directory| {
            create_cluster(directory, Protocol::Multi, 15).unwrap();
            fs::rename(directory.join(DESCRIPTION_FILE), directory.join(TEMP_DESCRIPTION_FILE)).unwrap();
            write_marker(directory, CREATING_MARKER_TEXT).unwrap();
        })
        .unwrap();

        // The user's files and an interrupted restore must not be replaced.
        assert!(create_with_leftovers(|directory| fs::write(directory.join(MARKER_FILE), "mine").unwrap()).is_err());
        assert!(create_with_leftovers(|directory| write_marker(directory, RESTORING_MARKER_TEXT).unwrap()).is_err());
        let empty_marker_and_users_key = |directory: &Path| {
            fs::write(directory.join(MARKER_FILE), "").unwrap();
            fs::write(directory.join(KEY_FILE), "mine").unwrap();
        };
        assert!(create_with_leftovers(empty_marker_and_users_key).is_err());
    }

    #[test]
    fn creating_a_cluster_twice_leaves_it_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        create_cluster(directory.path(), Protocol::Multi, 3).unwrap();

        let error = create_cluster(directory.path(), Protocol::Multi, 3).err().unwrap();
        assert!(!directory.path().join(MARKER_FILE).exists());
        assert!(error.to_string().contains("already contains a cluster"), "{error}");
    }

    #[test]
    fn markers_left_by_released_versions_are_recognised() {
        let creating_marker =
            "A cluster is being founded here. If it is not finished, `paxos cluster` removes it and begins anew.\n";
        let restoring_marker = "A backup is being restored here. If it is not finished, repeat `paxos restore`.\n";

        for (marker, is_replaced) in [(creating_marker, true), (restoring_marker, false)] {
            let directory = tempfile::tempdir().unwrap();
            fs::write(directory.path().join("unfinished"), marker).unwrap();
            fs::write(directory.path().join(KEY_FILE), "incomplete").unwrap();

            assert!(LocalCluster::lock(directory.path()).is_ok(), "{marker}");
            assert_eq!(create_cluster(directory.path(), Protocol::Multi, 3).is_ok(), is_replaced, "{marker}");
        }
    }

    #[test]
    fn a_complete_cluster_with_a_leftover_marker_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let cluster = create_cluster(directory.path(), Protocol::Multi, 3).unwrap();
        // Simulate a process that was killed just before it removed the marker.
        write_marker(directory.path(), CREATING_MARKER_TEXT).unwrap();

        assert!(!is_unfinished(directory.path()));
        remove_unfinished_cluster(directory.path(), None).unwrap();
        for _ in 0..2 {
            LocalCluster::lock(directory.path()).unwrap();
            assert!(!directory.path().join(MARKER_FILE).exists());
        }

        assert_eq!(LocalCluster::open(directory.path()).unwrap().members, cluster.members);
    }

    #[test]
    fn edits_to_the_members_quorums_protocol_or_name_are_rejected() {
        let directory = tempfile::tempdir().unwrap();
        let cluster = create_cluster(directory.path(), Protocol::Multi, 3).unwrap();
        let original_text = fs::read_to_string(cluster.description()).unwrap();

        // Edits `cluster.toml` and checks the resulting error. An empty `expected_error` means that the edit is
        // accepted.
        let check_edit = |edit: &dyn Fn(&str) -> String, expected_error: &str| {
            fs::write(cluster.description(), edit(&original_text)).unwrap();
            let error = LocalCluster::open(directory.path()).and_then(|cluster| cluster.check_data()).err();
            let error = error.map(|error| error.to_string()).unwrap_or_default();
            assert!(
                error.contains(expected_error) && error.is_empty() == expected_error.is_empty(),
                "{expected_error}: {error}"
            );
        };

        let n3_address = cluster.members[&NodeId(3)];
        check_edit(&str::to_owned, "");
        check_edit(&|text| text.to_owned() + "4 = \"127.0.0.1:1\"\n", "quorums \"{n1,n2,n3,n4} 3 of 4");
        check_edit(&|text| text.replace(&format!("3 = \"{n3_address}\"\n"), ""), "{n1,n2}");
        check_edit(&|text| text.replace("\"majority\"", "\"flexible:3,1\""), "never change");
        check_edit(&|text| text.replace("\"multi\"", "\"raft\""), "protocol \"raft-log/1\"");
        check_edit(&|text| text.replace("\"local-", "\"my-"), "cluster name \"my-");
        check_edit(&|text| text.replace("\n3 = ", "\nn3 = "), "");
        check_edit(&|text| text.to_owned() + &format!("4 = \"{n3_address}\"\n"), "n3 and n4 have the same");

        // A node without data has no stored members to compare with, so missing data isn't an error here.
        fs::remove_dir_all(cluster.data(NodeId(1))).unwrap();
        check_edit(&str::to_owned, "");
    }

    #[test]
    fn a_cluster_with_new_ports_keeps_its_identity() {
        let directory = tempfile::tempdir().unwrap();
        let original = create_cluster(directory.path(), Protocol::Raft, 3).unwrap();
        let _listeners =
            original.members.values().map(|address| TcpListener::bind(address).unwrap()).collect::<Vec<_>>();

        LocalCluster::open(directory.path()).unwrap().move_to_free_ports().unwrap();

        let reopened = LocalCluster::open(directory.path()).unwrap();
        assert!(
            reopened.name == original.name && reopened.key == original.key && reopened.protocol == original.protocol
        );
        assert!(reopened.members.keys().eq(original.members.keys()));
        assert!(
            reopened
                .members
                .values()
                .all(|address| !original.members.values().any(|old_address| old_address == address))
        );
    }

    #[test]
    fn a_client_that_checks_the_lock_does_not_keep_the_cluster_from_starting() {
        let directory = tempfile::tempdir().unwrap();
        let client_lock = File::create(directory.path().join(LOCK_FILE)).unwrap();
        client_lock.lock_shared().unwrap();

        thread::scope(|scope| {
            let lock_thread = scope.spawn(|| LocalCluster::lock(directory.path()));
            // The delay only makes it likely that the first attempt finds the client's lock held. The test must pass in
            // either order.
            thread::sleep(10 * LOCK_RETRY_INTERVAL);
            client_lock.unlock().unwrap();
            lock_thread.join().unwrap().unwrap();
        });
    }

    #[test]
    fn the_lock_is_exclusive_and_leaves_the_lock_file_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        create_cluster(directory.path(), Protocol::Multi, 3).unwrap();
        fs::write(directory.path().join(LOCK_FILE), "mine").unwrap();

        let _lock = LocalCluster::lock(directory.path()).unwrap();
        assert_eq!(fs::read_to_string(directory.path().join(LOCK_FILE)).unwrap(), "mine");
        assert!(LocalCluster::lock(directory.path()).is_err());
    }
}
