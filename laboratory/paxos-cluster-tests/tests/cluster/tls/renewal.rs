//! Tests of certificate renewal. A running node picks up changed TLS files if they are valid, and reports when the
//! certificates in use expire.

use std::{
    fs,
    time::{Instant, UNIX_EPOCH},
};

use paxos_kv::{Ask, Reply};
use paxos_node::{Client, HttpTls, Key};
use paxos_server::{Tls, TlsOptions};
use paxos_testbed::{WAIT_LIMIT, needs, reserve_address};

use super::{
    authority::{Authority, CA_EXTENSIONS, CLIENT_EXTENSIONS, LOCALHOST_EXTENSIONS, NODE_EXTENSIONS, VALID_YEARS},
    run_ok, start_single_node, wait_for_log, wait_for_metric,
};
use crate::support::{EXIT_FAILURE, assert_exit, paxos};

/// Whether the node has rejected the latest change to its TLS files.
const RENEWAL_REJECTED_METRIC: &str = "paxos_certificate_renewal_refused";
const EXPIRY_METRIC: &str = "paxos_certificate_expiry_timestamp_seconds";
/// The start of the year 2100, in seconds since the Unix epoch.
const START_OF_2100: u64 = 4_102_444_800;
const SECONDS_PER_DAY: u64 = 86_400;

/// Atomically replaces `file` with the concatenation of the files in `parts`.
fn replace_file(certs: &Authority, file: &str, parts: &[&str]) {
    certs.write("next", &parts.iter().map(|part| certs.read(part)).collect::<String>());
    fs::rename(certs.path("next"), certs.path(file)).unwrap();
}

#[needs("openssl")]
#[test]
fn a_bad_certificate_never_replaces_a_good_one() {
    let certs = Authority::new();
    // Three more CAs: an untrusted one, an intermediate one, and a trusted one that has expired.
    for (name, signer, years) in
        [("foreign", "foreign", VALID_YEARS), ("middle", "ca", VALID_YEARS), ("ended", "ended", [2020, 2021])]
    {
        certs.issue(name, signer, CA_EXTENSIONS, years);
    }
    replace_file(&certs, "ca.pem", &["ca.pem", "ended.pem"]);

    let both_names = "subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:unused";
    certs.sign("node", "ca", both_names, VALID_YEARS);
    replace_file(&certs, "used.pem", &["node.pem"]);

    let metrics_address = reserve_address().to_string();
    let options = "--cert-file used.pem --key-file node.key --trusted-ca-file ca.pem --peer-cert-allowed-cn node";
    let cluster =
        start_single_node(certs.with_cert("", &format!("--new-cluster --metrics {metrics_address} {options}")));

    let put_by_host_name =
        format!("kv put a b --deadline 20s --to {}", cluster.addresses[0].replace("127.0.0.1", "localhost"));

    // Each new connection also makes the node check its files.
    let assert_renewal_rejected = |cause: &str| {
        run_ok(certs.with_cert("client", "")(cluster.kv_command("put a b")));
        wait_for_log(&cluster, 1, &format!("the certificate in used.pem {cause}"));
    };

    // Once a client has used the name `localhost`, a renewed certificate must be valid for that name too.
    run_ok(certs.with_cert("client", "")(paxos(&put_by_host_name)));

    let server_only = format!("{both_names}\nextendedKeyUsage=serverAuth");
    let client_only = format!("{both_names}\nextendedKeyUsage=clientAuth");
    for (signer, extensions, years, cause) in [
        ("ca", server_only.as_str(), VALID_YEARS, "lacks the extendedKeyUsage clientAuth"),
        ("ca", &client_only, VALID_YEARS, "lacks the extendedKeyUsage serverAuth"),
        ("ca", &format!("{both_names}\n{CA_EXTENSIONS}"), VALID_YEARS, "is self-signed or a CA certificate"),
        ("ca", &format!("{both_names}\nkeyUsage=cRLSign"), VALID_YEARS, "lacks the keyUsage digitalSignature"),
        ("ca", LOCALHOST_EXTENSIONS, VALID_YEARS, "is not valid for the name 127.0.0.1"),
        ("ca", NODE_EXTENSIONS, VALID_YEARS, "is not valid for the name localhost"),
        ("ca", both_names, [2020, 2021], "expired at 2021-01-01"),
        ("ca", both_names, [2199, 2200], "is not valid yet"),
        ("ended", both_names, VALID_YEARS, "depends on the CA \"ended\" in ca.pem, which expired"),
        ("middle", both_names, VALID_YEARS, "is signed by an unknown CA"),
    ] {
        certs.sign("node", signer, extensions, years);
        replace_file(&certs, "used.pem", &["node.pem"]);
        assert_renewal_rejected(cause);
    }

    replace_file(&certs, "other.key", &["node.key"]);
    certs.sign("other", "ca", both_names, VALID_YEARS);
    replace_file(&certs, "used.pem", &["other.pem"]);
    assert_renewal_rejected("has the common name \"other\"");
    wait_for_metric(&metrics_address, &format!("{RENEWAL_REJECTED_METRIC} 1"));

    // A valid renewal is accepted.
    certs.sign("node", "middle", "subjectAltName=IP:127.0.0.1,DNS:localhost", [2020, 2100]);
    replace_file(&certs, "used.pem", &["node.pem", "middle.pem"]);
    wait_for_metric(&metrics_address, &format!("{EXPIRY_METRIC} {START_OF_2100}"));
    wait_for_metric(&metrics_address, &format!("{RENEWAL_REJECTED_METRIC} 0"));

    // A new CA file that doesn't trust the node's own certificate is rejected.
    replace_file(&certs, "good.pem", &["ca.pem"]);
    replace_file(&certs, "ca.pem", &["foreign.pem"]);
    wait_for_metric(&metrics_address, &format!("{RENEWAL_REJECTED_METRIC} 1"));
    let client_options = "--cert-file client.pem --key-file client.key --trusted-ca-file good.pem";
    run_ok(certs.with_cert("", client_options)(cluster.kv_command("put a b")));
}

#[needs("openssl")]
#[test]
fn an_expired_certificate_is_replaced_only_by_a_good_one() {
    let certs = Authority::new();
    certs.issue("foreign", "foreign", CA_EXTENSIONS, VALID_YEARS);
    certs.sign("node", "ca", NODE_EXTENSIONS, [2020, 2021]);
    let metrics_address = reserve_address().to_string();
    let cluster = start_single_node(certs.with_cert("node", &format!("--new-cluster --metrics {metrics_address}")));

    replace_file(&certs, "new.key", &["node.key"]);
    for (signer, extensions, years, cause) in [
        ("ca", NODE_EXTENSIONS, [2021, 2022], "expired at 2022-01-01"),
        ("ca", LOCALHOST_EXTENSIONS, VALID_YEARS, "is not valid for the name 127.0.0.1"),
        ("foreign", NODE_EXTENSIONS, VALID_YEARS, "is signed by an unknown CA"),
    ] {
        certs.sign("new", signer, extensions, years);
        replace_file(&certs, "node.pem", &["new.pem"]);
        wait_for_log(&cluster, 1, &format!("the certificate in node.pem {cause}"));
        wait_for_metric(&metrics_address, &format!("{RENEWAL_REJECTED_METRIC} 1"));
    }

    certs.sign("new", "ca", NODE_EXTENSIONS, [2020, 2100]);
    replace_file(&certs, "node.pem", &["new.pem"]);
    wait_for_metric(&metrics_address, &format!("{EXPIRY_METRIC} {START_OF_2100}"));
}

#[needs("openssl")]
#[test]
fn with_an_unknown_ca_only_the_certificate_and_its_issuer_are_checked() {
    let certs = Authority::new();
    // Only the node's callers know these CAs. `earlier` has cross-signed `root`, but that signature has expired.
    certs.issue("earlier", "earlier", CA_EXTENSIONS, VALID_YEARS);
    certs.issue("root", "earlier", CA_EXTENSIONS, [2020, 2021]);
    certs.issue("middle", "root", CA_EXTENSIONS, [2020, 2021]);
    replace_file(&certs, "ended.pem", &["middle.pem"]);
    certs.sign("middle", "root", CA_EXTENSIONS, VALID_YEARS);
    certs.issue("leaf", "middle", NODE_EXTENSIONS, [2022, 2200]);
    replace_file(&certs, "used.pem", &["leaf.pem", "middle.pem", "root.pem"]);

    let options = TlsOptions::new(certs.path("used.pem"), certs.path("leaf.key"), certs.path("ca.pem"));
    let tls = HttpTls::read(options).unwrap();
    tls.is_reached_at("127.0.0.1:2379");
    assert!(tls.expiry() > Some(START_OF_2100), "no caller needs the expired signature");

    for (extensions, years, chain, is_rejected) in [
        (NODE_EXTENSIONS, [2020, 2021], &["middle.pem", "root.pem"][..], true),
        (LOCALHOST_EXTENSIONS, VALID_YEARS, &["middle.pem", "root.pem"], true),
        (&format!("{NODE_EXTENSIONS}\n{CA_EXTENSIONS}"), VALID_YEARS, &["middle.pem", "root.pem"], true),
        (NODE_EXTENSIONS, VALID_YEARS, &["ended.pem", "root.pem"], true),
        (NODE_EXTENSIONS, VALID_YEARS, &[], true),
        (NODE_EXTENSIONS, VALID_YEARS, &["middle.pem"], false),
        (NODE_EXTENSIONS, VALID_YEARS, &["middle.pem", "root.pem"], false),
    ] {
        certs.sign("leaf", "middle", extensions, years);
        replace_file(&certs, "used.pem", &[&["leaf.pem"], chain].concat());
        assert_eq!(tls.has_refused_renewal(), is_rejected, "{extensions}, {years:?}, {chain:?}");
    }

    let cluster = start_single_node(
        certs.with_cert("", "--new-cluster --cert-file used.pem --key-file leaf.key --trusted-ca-file ca.pem"),
    );
    wait_for_log(&cluster, 1, "which expired at 2021-01-01 00:00:00 UTC. Renew it. This only affects callers");

    replace_file(&certs, "used.pem", &["leaf.pem", "middle.pem"]);
    wait_for_log(&cluster, 1, "is no longer followed by the intermediate certificate \"root\"");
    replace_file(&certs, "used.pem", &["leaf.pem"]);
    wait_for_log(&cluster, 1, "lacks the intermediate certificate \"middle\"");

    certs.issue("next", "earlier", CA_EXTENSIONS, VALID_YEARS);
    certs.sign("leaf", "next", NODE_EXTENSIONS, VALID_YEARS);
    replace_file(&certs, "used.pem", &["leaf.pem"]);
    wait_for_log(&cluster, 1, "is not followed by its issuer's certificate");

    // The expired cross-signature doesn't hide the warning that the node's own certificate expires soon.
    let tomorrow = openssl_timestamp(UNIX_EPOCH.elapsed().unwrap().as_secs() + SECONDS_PER_DAY);
    certs.sign_between("leaf", "middle", NODE_EXTENSIONS, ["20200101000000Z", &tomorrow]);
    replace_file(&certs, "used.pem", &["leaf.pem", "middle.pem", "root.pem"]);
    wait_for_log(&cluster, 1, "Renew it before");
}

#[needs("openssl")]
#[test]
fn a_client_checks_only_the_dates_and_the_usage() {
    let certs = Authority::new();
    certs.issue("foreign", "foreign", CA_EXTENSIONS, VALID_YEARS);
    let tls = Tls::read(TlsOptions::new(certs.path("node.pem"), certs.path("node.key"), certs.path("ca.pem"))).unwrap();

    for (signer, extensions, years, is_rejected) in [
        ("ca", CLIENT_EXTENSIONS, [2020, 2021], true),
        ("ca", "extendedKeyUsage=serverAuth", VALID_YEARS, true),
        ("foreign", CLIENT_EXTENSIONS, VALID_YEARS, false),
    ] {
        certs.sign("node", signer, extensions, years);
        assert_eq!(tls.has_refused_renewal(), is_rejected, "{signer}, {extensions}, {years:?}");
    }
}

#[cfg(unix)]
#[needs("openssl")]
#[test]
fn a_renewed_key_is_adopted_once_it_is_private() {
    use std::os::unix::fs::PermissionsExt as _;

    let certs = Authority::new();
    let tls = Tls::read(TlsOptions::new(certs.path("node.pem"), certs.path("node.key"), certs.path("ca.pem"))).unwrap();
    certs.issue("node", "ca", NODE_EXTENSIONS, VALID_YEARS);

    for (mode, is_rejected) in [(0o644, true), (0o600, false)] {
        fs::set_permissions(certs.path("node.key"), fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(tls.has_refused_renewal(), is_rejected, "{mode:o}");
    }
}

#[needs("openssl")]
#[test]
fn a_future_certificate_is_adopted_once_it_becomes_valid() {
    let certs = Authority::new();
    let metrics_address = reserve_address().to_string();
    let _cluster = start_single_node(certs.with_cert("node", &format!("--new-cluster --metrics {metrics_address}")));

    replace_file(&certs, "new.key", &["node.key"]);
    let in_four_seconds = openssl_timestamp(UNIX_EPOCH.elapsed().unwrap().as_secs() + 4);
    certs.sign_between("new", "ca", NODE_EXTENSIONS, [&in_four_seconds, "21000101000000Z"]);
    replace_file(&certs, "node.pem", &["new.pem"]);
    wait_for_metric(&metrics_address, &format!("{EXPIRY_METRIC} {START_OF_2100}"));
}

#[needs("openssl")]
#[test]
fn an_expired_certificate_fails_new_connections_but_not_open_ones() {
    let certs = Authority::new();
    let options = TlsOptions::new(certs.path("client.pem"), certs.path("client.key"), certs.path("ca.pem"));
    let key = Key::from(Tls::read(options).unwrap());

    // On a slow machine, the certificate may expire before the client connects. If so, retry with a longer lifetime.
    let mut lifetime_seconds = 2;
    let (cluster, mut open_client) = loop {
        let expiry = openssl_timestamp(UNIX_EPOCH.elapsed().unwrap().as_secs() + lifetime_seconds);
        certs.sign_between("node", "ca", NODE_EXTENSIONS, ["20200101000000Z", &expiry]);
        let cluster = start_single_node(certs.with_cert("node", "--new-cluster"));
        let address = cluster.addresses[0].parse().unwrap();
        match Client::<Ask, Reply>::connect(address, "paxos", Some(&key), Instant::now() + WAIT_LIMIT) {
            Ok(client) => break (cluster, client),
            Err(error) => assert!(
                lifetime_seconds < 32,
                "cannot connect with a certificate that lasts {lifetime_seconds} s: {error}"
            ),
        }
        lifetime_seconds *= 2;
    };

    wait_for_log(&cluster, 1, "node.pem expired at");
    let mut put = certs.with_cert("client", "")(cluster.kv_command("put a b"));
    assert_exit(&mut put, EXIT_FAILURE, &["the node's certificate expired at"]);

    // Unlike the store's client, this one never reconnects, so the reply must come over the original connection.
    let reply = open_client.ask(&Ask::Status, Instant::now() + WAIT_LIMIT);
    assert!(matches!(reply, Ok(Reply::Status(_))), "{reply:?}");
}

/// Formats a Unix timestamp before the year 2100 as `YYYYMMDDhhmmssZ`, for `openssl`.
fn openssl_timestamp(seconds: u64) -> String {
    let days_in_month = |year: u64, month| match month {
        2 => 28 + u64::from(year.is_multiple_of(4)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };

    let months = (1970..2100).flat_map(|year| (1..=12).map(move |month| (year, month)));
    let mut days = months.flat_map(|(year, month)| (1..=days_in_month(year, month)).map(move |day| (year, month, day)));
    let (year, month, day) = days.nth((seconds / SECONDS_PER_DAY) as usize).unwrap();

    let hour = seconds / 3600 % 24;
    let minute = seconds / 60 % 60;
    let second = seconds % 60;
    format!("{year}{month:02}{day:02}{hour:02}{minute:02}{second:02}Z")
}

#[needs("openssl")]
#[test]
fn the_expiry_comes_from_the_best_chain_including_its_ca() {
    let certs = Authority::new();
    // The node presents both an expired and a valid version of its intermediate certificate.
    certs.issue("middle", "ca", CA_EXTENSIONS, [2020, 2021]);
    replace_file(&certs, "spare.pem", &["middle.pem"]);
    certs.sign("middle", "ca", CA_EXTENSIONS, VALID_YEARS);
    certs.sign("node", "middle", NODE_EXTENSIONS, VALID_YEARS);
    replace_file(&certs, "node.pem", &["node.pem", "spare.pem", "middle.pem"]);

    // The CA file has an expired version of the signing CA, and one that lasts until 2100.
    certs.sign("ca", "ca", CA_EXTENSIONS, [2020, 2021]);
    replace_file(&certs, "ended.pem", &["ca.pem"]);
    certs.sign("ca", "ca", CA_EXTENSIONS, [2020, 2100]);
    replace_file(&certs, "signer.pem", &["ca.pem"]);
    // This CA has the same name and lasts longer, but it has a new key and hasn't signed anything.
    certs.issue("ca", "ca", CA_EXTENSIONS, VALID_YEARS);
    replace_file(&certs, "ca.pem", &["ended.pem", "signer.pem", "ca.pem"]);

    let metrics_address = reserve_address().to_string();
    let cluster = start_single_node(certs.with_cert("node", &format!("--new-cluster --metrics {metrics_address}")));
    wait_for_metric(&metrics_address, &format!("{EXPIRY_METRIC} {START_OF_2100}"));
    assert!(!cluster.log(1).contains("will fail"));

    // Leave only the expired CA. 1609459200 is the start of the year 2021.
    replace_file(&certs, "ca.pem", &["ended.pem"]);
    wait_for_metric(&metrics_address, &format!("{EXPIRY_METRIC} 1609459200"));
    wait_for_log(&cluster, 1, "depends on the CA \"ca\" in ca.pem, which expired at 2021-01-01");
}
