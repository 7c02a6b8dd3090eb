//! Certificates for tests, made with `openssl`.

use std::{fs, path::PathBuf, process::Command};

use tempfile::TempDir;

/// A directory with the authority `ca`, and the certificates `node` and `client`. Each has the files `NAME.pem` and
/// `NAME.key`.
pub(super) struct Authority(TempDir);

pub(super) const NODE: &str = "subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth";
pub(super) const CLIENT: &str = "extendedKeyUsage=clientAuth";
pub(super) const NAMED: &str = "subjectAltName=DNS:localhost";
pub(super) const CA: &str = "basicConstraints=critical,CA:TRUE";
/// The years in which a certificate begins and ends.
pub(super) const VALID: [u32; 2] = [2020, 2200];

impl Authority {
    pub(super) fn new() -> Self {
        Command::new("openssl").arg("version").output().expect("openssl is installed");
        let authority = Self(tempfile::tempdir().unwrap());
        authority.write("serial", "01\n");
        for (name, extensions) in [("ca", CA), ("node", NODE), ("client", CLIENT)] {
            authority.issue(name, "ca", extensions, VALID);
        }
        authority
    }

    /// Makes a certificate with a new key. It is self-signed if `name` is also the `signer`.
    pub(super) fn issue(&self, name: &str, signer: &str, extensions: &str, years: [u32; 2]) {
        self.openssl(&format!("ecparam -name prime256v1 -genkey -out {name}.key"));
        self.sign(name, signer, extensions, years);
    }

    pub(super) fn sign(&self, name: &str, signer: &str, extensions: &str, years: [u32; 2]) {
        let [begin, end] = years.map(|year| format!("{year}0101000000Z"));
        self.sign_between(name, signer, extensions, [&begin, &end]);
    }

    pub(super) fn sign_between(&self, name: &str, signer: &str, extensions: &str, [begin, end]: [&str; 2]) {
        self.write("index", "");
        self.write("config", &format!("{CONFIG}{extensions}\n"));
        self.openssl(&format!("req -new -config config -key {name}.key -subj /CN={name} -out request"));
        let by = if name == signer { "-selfsign".into() } else { format!("-cert {signer}.pem") };
        self.openssl(&format!(
            "ca -batch -config config -in request {by} -keyfile {signer}.key -out {name}.pem \
             -startdate {begin} -enddate {end}"
        ));
    }

    pub(super) fn openssl(&self, arguments: &str) {
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(&self.0).output().unwrap();
        assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    }

    /// Lets a command run in this directory, with the certificate `name` unless it is empty, and with further options.
    pub(super) fn using(&self, name: &str, options: &str) -> impl Fn(Command) -> Command {
        let flags = format!("--cert-file {name}.pem --key-file {name}.key --trusted-ca-file ca.pem");
        let options = format!("{options} {}", if name.is_empty() { "" } else { &flags });
        move |mut command| {
            command.args(options.split_whitespace()).current_dir(&self.0);
            command
        }
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        fs::write(self.path(file), text).unwrap();
    }
}

const CONFIG: &str = "[req]\ndistinguished_name=names\n[names]\ncommonName=supplied\n[ca]\ndefault_ca=own\n[own]\n\
                      database=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=names\n\
                      x509_extensions=extensions\n[extensions]\n";
