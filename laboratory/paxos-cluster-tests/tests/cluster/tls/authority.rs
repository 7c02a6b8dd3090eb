//! Generates certificates for tests with `openssl`.

use std::{fs, path::PathBuf, process::Command};

use paxos_testbed::write_private;
use tempfile::TempDir;

/// A temporary directory of certificates. It starts with the certificate authority (CA) `ca` and the certificates
/// `node` and `client`. Each one is stored as `NAME.pem` and `NAME.key`.
pub(super) struct Authority {
    directory: TempDir,
}

/// The X.509 extensions of a node at 127.0.0.1, which acts as both a server and a client.
pub(super) const NODE_EXTENSIONS: &str = "subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth";
pub(super) const CLIENT_EXTENSIONS: &str = "extendedKeyUsage=clientAuth";
/// The extensions of a certificate that is valid for the name `localhost`, but not for 127.0.0.1.
pub(super) const LOCALHOST_EXTENSIONS: &str = "subjectAltName=DNS:localhost";
pub(super) const CA_EXTENSIONS: &str = "basicConstraints=critical,CA:TRUE";
/// A validity period that includes today. A period runs from 1 January of its first year to 1 January of its second.
pub(super) const VALID_YEARS: [u32; 2] = [2020, 2200];

impl Authority {
    pub(super) fn new() -> Self {
        Command::new("openssl").arg("version").output().expect("openssl is installed");

        let authority = Self { directory: tempfile::tempdir().unwrap() };
        authority.write("serial", "01\n");
        for (name, extensions) in [("ca", CA_EXTENSIONS), ("node", NODE_EXTENSIONS), ("client", CLIENT_EXTENSIONS)] {
            authority.issue(name, "ca", extensions, VALID_YEARS);
        }
        authority
    }

    /// Generates a new key and a certificate for it. The certificate is self-signed if `signer` equals `name`.
    pub(super) fn issue(&self, name: &str, signer: &str, extensions: &str, validity_years: [u32; 2]) {
        self.openssl(&format!("ecparam -name prime256v1 -genkey -out {name}.key"));
        self.sign(name, signer, extensions, validity_years);
    }

    /// Writes the certificate `NAME.pem` for the existing key `NAME.key`.
    pub(super) fn sign(&self, name: &str, signer: &str, extensions: &str, validity_years: [u32; 2]) {
        let [start, end] = validity_years.map(|year| format!("{year}0101000000Z"));
        self.sign_between(name, signer, extensions, [&start, &end]);
    }

    /// Like [`sign`](Self::sign), but takes the validity period as two `YYYYMMDDhhmmssZ` timestamps.
    pub(super) fn sign_between(&self, name: &str, signer: &str, extensions: &str, [start, end]: [&str; 2]) {
        self.write("index", "");
        self.write("config", &format!("{OPENSSL_CONFIG}{extensions}\n"));

        self.openssl(&format!("req -new -config config -key {name}.key -subj /CN={name} -out request"));
        let signer_option = if name == signer { "-selfsign".into() } else { format!("-cert {signer}.pem") };
        self.openssl(&format!(
            "ca -batch -config config -in request {signer_option} -keyfile {signer}.key -out {name}.pem \
             -startdate {start} -enddate {end}"
        ));
    }

    /// Runs `openssl` in this directory and asserts that it succeeds.
    pub(super) fn openssl(&self, arguments: &str) {
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(&self.directory).output().unwrap();
        assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    }

    /// Returns a function that makes a command run in this directory, with the additional `options` and the certificate
    /// `name`. An empty `name` adds no TLS options.
    pub(super) fn with_cert(&self, name: &str, options: &str) -> impl Fn(Command) -> Command {
        let tls_options = format!("--cert-file {name}.pem --key-file {name}.key --trusted-ca-file ca.pem");
        let options = format!("{options} {}", if name.is_empty() { "" } else { &tls_options });
        move |mut command| {
            command.args(options.split_whitespace()).current_dir(&self.directory);
            command
        }
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    /// Writes a file that is private, because it may be a key.
    pub(super) fn write(&self, file: &str, text: &str) {
        write_private(self.path(file), text);
    }
}

/// A minimal configuration for `openssl req` and `openssl ca`. Each certificate's extensions are appended to it.
const OPENSSL_CONFIG: &str = "[req]\ndistinguished_name=names\n[names]\ncommonName=supplied\n[ca]\ndefault_ca=own\n\
                              [own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=names\n\
                              x509_extensions=extensions\n[extensions]\n";
