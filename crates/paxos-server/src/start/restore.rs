//! Restores a node's data from a backup when the node starts with [`Start::FromBackup`].

use std::io::ErrorKind;

use crate::{
    NodeError, Start,
    backup::{Backup, BackupError},
    node::settings::Settings,
};

/// Creates this node's data from its backup, unless an earlier start has already done so. Does nothing if the node
/// wasn't started from a backup.
pub(super) fn restore_from_backup(settings: &Settings) -> Result<(), NodeError> {
    let Start::FromBackup(file) = &settings.config.start else { return Ok(()) };
    let backup = Backup::read(file);
    let backup_name = file.display();

    // If there is already a log, only check that it came from this backup.
    if settings.data_dir.join("wal").exists() {
        let data_dir = settings.data_dir.display();
        let problem = match backup {
            Ok(backup) if backup.seed().contradicts(&settings.data_dir) => {
                format!("the data in {data_dir} wasn't restored from {backup_name}")
            }
            Ok(_) => return Ok(()),
            // The operator may have removed the file since the first start.
            Err(BackupError::Read(_, error)) if error.kind() == ErrorKind::NotFound => return Ok(()),
            Err(error) => {
                format!("cannot check whether the data in {data_dir} was restored from {backup_name}: {error}")
            }
        };
        return Err(NodeError::ForeignData(format!(
            "{problem}\n\
             help: to restore this backup, use an empty directory. To keep the existing data, start the node with \
             `Start::Member`"
        )));
    }

    // Restore the backup, provided that it was taken from the same state machine.
    let result = backup.and_then(|mut backup| match &backup.summary().machine {
        machine if *machine != settings.machine => Err(BackupError::Machine(machine.clone())),
        _ => {
            (settings.execute_backup_log)(&mut backup);
            backup.restore(&settings.data_dir, settings.id, &settings.cluster, settings.protocol, &settings.quorums)
        }
    });

    result.map_err(|error| {
        let error_variant = match error {
            BackupError::Damaged => NodeError::DamagedData,
            BackupError::Format | BackupError::Compressed(_) | BackupError::Machine(_) | BackupError::Exists(_) => {
                NodeError::ForeignData
            }
            BackupError::InUse(_) => NodeError::Locked,
            BackupError::Write(..) | BackupError::Log(_) => NodeError::Disk,
            _ => NodeError::Config,
        };
        error_variant(format!("cannot restore {backup_name}: {error}"))
    })
}
