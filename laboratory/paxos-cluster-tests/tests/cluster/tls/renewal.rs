//! A running node gets new files, and reports when those in use end.

use std::{
    fs,
    time::{Instant, UNIX_EPOCH},
};

use paxos_kv::{Ask, Reply};
use paxos_node::{Client, HttpTls, Key};
use paxos_server::{Tls, TlsOptions};
use paxos_testbed::{WAIT_LIMIT, needs, reserve_address};

use super::{
    authority::{Authority, CA, CLIENT, NAMED, NODE, VALID},
    has_metric, logs, single, works,
};
use crate::support::{ends_with, paxos};

const REFUSED: &str = "paxos_certificate_renewal_refused";
const EXPIRY: &str = "paxos_certificate_expiry_timestamp_seconds";
/// The beginning of the year 2100.
const IN_2100: u64 = 4_102_444_800;

/// Replaces `file` in one step by these files.
fn replace(files: &Authority, file: &str, parts: &[&str]) {
    files.write("next", &parts.iter().map(|part| files.read(part)).collect::<String>());
    fs::rename(files.path("next"), files.path(file)).unwrap();
}

#[needs("openssl")]
#[test]
fn a_bad_certificate_never_replaces_a_good_one() {
    let files = Authority::new();
    for (name, signer, years) in
        [("foreign", "foreign", VALID), ("middle", "ca", VALID), ("ended", "ended", [2020, 2021])]
    {
        files.issue(name, signer, CA, years);
    }
    replace(&files, "ca.pem", &["ca.pem", "ended.pem"]);
    let both = "subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:unused";
    files.sign("node", "ca", both, VALID);
    replace(&files, "used.pem", &["node.pem"]);
    let metrics = reserve_address().to_string();
    let options = "--cert-file used.pem --key-file node.key --trusted-ca-file ca.pem --peer-cert-allowed-cn node";
    let cluster = single(files.using("", &format!("--new-cluster --metrics {metrics} {options}")));
    let by_name = format!("kv put a b --deadline 20s --to {}", cluster.addresses[0].replace("127.0.0.1", "localhost"));
    // Each connection also makes the node look at its files.
    let is_kept = |cause: &str| {
        works(files.using("client", "")(cluster.kv("put a b")));
        logs(&cluster, 1, &format!("the certificate in used.pem {cause}"));
    };
    works(files.using("client", "")(paxos(&by_name)));
    for (signer, extensions, years, cause) in [
        ("ca", &*format!("{both}\nextendedKeyUsage=serverAuth"), VALID, "lacks the extendedKeyUsage clientAuth"),
        ("ca", &format!("{both}\nextendedKeyUsage=clientAuth"), VALID, "lacks the extendedKeyUsage serverAuth"),
        ("ca", &format!("{both}\n{CA}"), VALID, "is self-signed or a CA certificate"),
        ("ca", &format!("{both}\nkeyUsage=cRLSign"), VALID, "lacks the keyUsage digitalSignature"),
        ("ca", NAMED, VALID, "is not valid for the name 127.0.0.1"),
        ("ca", NODE, VALID, "is not valid for the name localhost"),
        ("ca", both, [2020, 2021], "expired at 2021-01-01"),
        ("ca", both, [2199, 2200], "is not valid yet"),
        ("ended", both, VALID, "depends on the CA \"ended\" in ca.pem, which expired"),
        ("middle", both, VALID, "is signed by an unknown CA"),
    ] {
        files.sign("node", signer, extensions, years);
        replace(&files, "used.pem", &["node.pem"]);
        is_kept(cause);
    }
    replace(&files, "other.key", &["node.key"]);
    files.sign("other", "ca", both, VALID);
    replace(&files, "used.pem", &["other.pem"]);
    is_kept("has the common name \"other\"");
    has_metric(&metrics, &format!("{REFUSED} 1"));

    files.sign("node", "middle", "subjectAltName=IP:127.0.0.1,DNS:localhost", [2020, 2100]);
    replace(&files, "used.pem", &["node.pem", "middle.pem"]);
    has_metric(&metrics, &format!("{EXPIRY} {IN_2100}"));
    has_metric(&metrics, &format!("{REFUSED} 0"));

    replace(&files, "good.pem", &["ca.pem"]);
    replace(&files, "ca.pem", &["foreign.pem"]);
    has_metric(&metrics, &format!("{REFUSED} 1"));
    let client = "--cert-file client.pem --key-file client.key --trusted-ca-file good.pem";
    works(files.using("", client)(cluster.kv("put a b")));
}

#[needs("openssl")]
#[test]
fn an_expired_certificate_is_replaced_only_by_a_good_one() {
    let files = Authority::new();
    files.issue("foreign", "foreign", CA, VALID);
    files.sign("node", "ca", NODE, [2020, 2021]);
    let metrics = reserve_address().to_string();
    let cluster = single(files.using("node", &format!("--new-cluster --metrics {metrics}")));
    replace(&files, "new.key", &["node.key"]);
    for (signer, extensions, years, cause) in [
        ("ca", NODE, [2021, 2022], "expired at 2022-01-01"),
        ("ca", NAMED, VALID, "is not valid for the name 127.0.0.1"),
        ("foreign", NODE, VALID, "is signed by an unknown CA"),
    ] {
        files.sign("new", signer, extensions, years);
        replace(&files, "node.pem", &["new.pem"]);
        logs(&cluster, 1, &format!("the certificate in node.pem {cause}"));
        has_metric(&metrics, &format!("{REFUSED} 1"));
    }
    files.sign("new", "ca", NODE, [2020, 2100]);
    replace(&files, "node.pem", &["new.pem"]);
    has_metric(&metrics, &format!("{EXPIRY} {IN_2100}"));
}

#[needs("openssl")]
#[test]
fn without_a_known_authority_only_the_certificate_and_its_issuer_decide() {
    let files = Authority::new();
    // Only the callers know these authorities. `earlier` has cross-signed `root`, and this signature has expired.
    files.issue("earlier", "earlier", CA, VALID);
    files.issue("root", "earlier", CA, [2020, 2021]);
    files.issue("middle", "root", CA, [2020, 2021]);
    replace(&files, "ended.pem", &["middle.pem"]);
    files.sign("middle", "root", CA, VALID);
    files.issue("leaf", "middle", NODE, [2022, 2200]);
    replace(&files, "used.pem", &["leaf.pem", "middle.pem", "root.pem"]);
    let options = TlsOptions::new(files.path("used.pem"), files.path("leaf.key"), files.path("ca.pem"));
    let tls = HttpTls::read(options).unwrap();
    tls.is_reached_at("127.0.0.1:2379");
    assert!(Some(IN_2100) < tls.expiry(), "no caller needs the expired signature");
    for (extensions, years, above, is_refused) in [
        (NODE, [2020, 2021], &["middle.pem", "root.pem"][..], true),
        (NAMED, VALID, &["middle.pem", "root.pem"], true),
        (&format!("{NODE}\n{CA}"), VALID, &["middle.pem", "root.pem"], true),
        (NODE, VALID, &["ended.pem", "root.pem"], true),
        (NODE, VALID, &[], true),
        (NODE, VALID, &["middle.pem"], false),
        (NODE, VALID, &["middle.pem", "root.pem"], false),
    ] {
        files.sign("leaf", "middle", extensions, years);
        replace(&files, "used.pem", &[&["leaf.pem"], above].concat());
        assert_eq!(tls.has_refused_renewal(), is_refused, "{extensions}, {years:?}, {above:?}");
    }

    let cluster =
        single(files.using("", "--new-cluster --cert-file used.pem --key-file leaf.key --trusted-ca-file ca.pem"));
    logs(&cluster, 1, "which expired at 2021-01-01 00:00:00 UTC. Renew it. This only affects callers");
    replace(&files, "used.pem", &["leaf.pem", "middle.pem"]);
    logs(&cluster, 1, "is no longer followed by the intermediate certificate \"root\"");
    replace(&files, "used.pem", &["leaf.pem"]);
    logs(&cluster, 1, "lacks the intermediate certificate \"middle\"");
    files.issue("next", "earlier", CA, VALID);
    files.sign("leaf", "next", NODE, VALID);
    replace(&files, "used.pem", &["leaf.pem"]);
    logs(&cluster, 1, "is not followed by its issuer's certificate");

    // The expired signature does not hide that the own certificate ends soon.
    let tomorrow = time_of_openssl(UNIX_EPOCH.elapsed().unwrap().as_secs() + 86_400);
    files.sign_between("leaf", "middle", NODE, ["20200101000000Z", &tomorrow]);
    replace(&files, "used.pem", &["leaf.pem", "middle.pem", "root.pem"]);
    logs(&cluster, 1, "Renew it before");
}

#[needs("openssl")]
#[test]
fn a_client_checks_only_the_dates_and_the_usage() {
    let files = Authority::new();
    files.issue("foreign", "foreign", CA, VALID);
    let tls = Tls::read(TlsOptions::new(files.path("node.pem"), files.path("node.key"), files.path("ca.pem"))).unwrap();
    for (signer, extensions, years, is_refused) in [
        ("ca", CLIENT, [2020, 2021], true),
        ("ca", "extendedKeyUsage=serverAuth", VALID, true),
        ("foreign", CLIENT, VALID, false),
    ] {
        files.sign("node", signer, extensions, years);
        assert_eq!(tls.has_refused_renewal(), is_refused, "{signer}, {extensions}, {years:?}");
    }
}

#[needs("openssl")]
#[test]
fn a_certificate_is_taken_when_its_validity_begins() {
    let files = Authority::new();
    let metrics = reserve_address().to_string();
    let _cluster = single(files.using("node", &format!("--new-cluster --metrics {metrics}")));
    replace(&files, "new.key", &["node.key"]);
    files.sign_between(
        "new",
        "ca",
        NODE,
        [&time_of_openssl(UNIX_EPOCH.elapsed().unwrap().as_secs() + 4), "21000101000000Z"],
    );
    replace(&files, "node.pem", &["new.pem"]);
    has_metric(&metrics, &format!("{EXPIRY} {IN_2100}"));
}

#[needs("openssl")]
#[test]
fn an_expired_certificate_fails_new_connections_but_not_open_ones() {
    let files = Authority::new();
    let options = TlsOptions::new(files.path("client.pem"), files.path("client.key"), files.path("ca.pem"));
    let key = Key::from(Tls::read(options).unwrap());
    // On a slow machine, the certificate can expire before the client connects. The next attempt then gets more time.
    let mut seconds = 2;
    let (cluster, mut open) = loop {
        let end = time_of_openssl(UNIX_EPOCH.elapsed().unwrap().as_secs() + seconds);
        files.sign_between("node", "ca", NODE, ["20200101000000Z", &end]);
        let cluster = single(files.using("node", "--new-cluster"));
        let address = cluster.addresses[0].parse().unwrap();
        match Client::<Ask, Reply>::connect(address, "paxos", Some(&key), Instant::now() + WAIT_LIMIT) {
            Ok(open) => break (cluster, open),
            Err(error) => assert!(seconds < 32, "cannot connect with a certificate that lasts {seconds} s: {error}"),
        }
        seconds *= 2;
    };
    logs(&cluster, 1, "node.pem expired at");
    ends_with(&mut files.using("client", "")(cluster.kv("put a b")), 4, &["the node's certificate expired at"]);
    // Unlike the store's client, this one never reconnects.
    let reply = open.ask(&Ask::Status, Instant::now() + WAIT_LIMIT);
    assert!(matches!(reply, Ok(Reply::Status(_))), "{reply:?}");
}

/// `YYYYMMDDhhmmssZ` for these seconds since 1970, until the year 2100.
fn time_of_openssl(seconds: u64) -> String {
    let length = |year: u64, month| match month {
        2 => 28 + u64::from(year.is_multiple_of(4)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    let months = (1970..2100).flat_map(|year| (1..=12).map(move |month| (year, month)));
    let mut days = months.flat_map(|(year, month)| (1..=length(year, month)).map(move |day| (year, month, day)));
    let (year, month, day) = days.nth((seconds / 86_400) as usize).unwrap();
    format!("{year}{month:02}{day:02}{:02}{:02}{:02}Z", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}

#[needs("openssl")]
#[test]
fn the_expiry_is_that_of_the_best_chain_with_its_authority() {
    let files = Authority::new();
    files.issue("middle", "ca", CA, [2020, 2021]);
    replace(&files, "spare.pem", &["middle.pem"]);
    files.sign("middle", "ca", CA, VALID);
    files.sign("node", "middle", NODE, VALID);
    replace(&files, "node.pem", &["node.pem", "spare.pem", "middle.pem"]);
    files.sign("ca", "ca", CA, [2020, 2021]);
    replace(&files, "ended.pem", &["ca.pem"]);
    files.sign("ca", "ca", CA, [2020, 2100]);
    replace(&files, "signer.pem", &["ca.pem"]);
    // This authority has the same name and lasts longer, but has signed nothing.
    files.issue("ca", "ca", CA, VALID);
    replace(&files, "ca.pem", &["ended.pem", "signer.pem", "ca.pem"]);
    let metrics = reserve_address().to_string();
    let cluster = single(files.using("node", &format!("--new-cluster --metrics {metrics}")));
    has_metric(&metrics, &format!("{EXPIRY} {IN_2100}"));
    assert!(!cluster.log(1).contains("will fail"));
    replace(&files, "ca.pem", &["ended.pem"]);
    has_metric(&metrics, &format!("{EXPIRY} 1609459200"));
    logs(&cluster, 1, "depends on the CA \"ca\" in ca.pem, which expired at 2021-01-01");
}
