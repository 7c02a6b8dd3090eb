//! The start of a node with [`Start::FromBackup`].

use std::io::ErrorKind;

use crate::{
    NodeError, Start,
    backup::{Backup, BackupError},
    node::settings::Settings,
};

/// Creates the data of this node from its backup, unless an earlier start has done so.
pub(super) fn restore(settings: &Settings) -> Result<(), NodeError> {
    let Start::FromBackup(file) = &settings.config.start else { return Ok(()) };
    let backup = Backup::read(file);
    let name = file.display();
    if settings.data.join("wal").exists() {
        let data = settings.data.display();
        let problem = match backup {
            Ok(backup) if backup.seed().contradicts(&settings.data) => {
                format!("the data in {data} wasn't restored from {name}")
            }
            Ok(_) => return Ok(()),
            // The operator may have removed the file since the first start.
            Err(BackupError::Read(_, error)) if error.kind() == ErrorKind::NotFound => return Ok(()),
            Err(error) => format!("cannot check whether the data in {data} was restored from {name}: {error}"),
        };
        return Err(NodeError::ForeignData(format!(
            "{problem}\n\
             help: to restore this backup, use an empty directory. To keep the existing data, start the node with \
             `Start::Member`"
        )));
    }
    let restored = backup.and_then(|backup| match &backup.summary().machine {
        other if *other != settings.machine => Err(BackupError::Machine(other.clone())),
        _ => backup.restore(&settings.data, settings.id, &settings.cluster, settings.protocol, &settings.quorums),
    });
    restored.map_err(|error| {
        let variant = match error {
            BackupError::Damaged => NodeError::DamagedData,
            BackupError::Format | BackupError::Compressed(_) | BackupError::Machine(_) | BackupError::Exists(_) => {
                NodeError::ForeignData
            }
            BackupError::InUse(_) => NodeError::Locked,
            BackupError::Write(..) | BackupError::Log(_) => NodeError::Disk,
            _ => NodeError::Config,
        };
        variant(format!("cannot restore {name}: {error}"))
    })
}
