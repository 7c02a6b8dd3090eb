//! A request to the HTTP server of the metrics and of `paxos play`.
//!
//! - The result does not depend on how the stream is cut.
//! - The content has the announced length, and no more than the server allows.
//! - The path has no query, and the names of the headers have small letters.
//! - A request is refused only with a status that blames the client.

use paxos_node::{heard_by_http_server, http::Request};

use super::{Seed, read_in_pieces, seed};

pub(super) fn run(bytes: &[u8]) {
    for longest in [0, 64] {
        let checked = |request: Request<'_>| {
            check(&request, longest);
            (request.method, request.path, request.headers, request.body)
        };
        let read = |piece| heard_by_http_server(bytes, piece, longest).map(|request| request.map(checked));
        if let Some(Err(status)) = read_in_pieces(1 + bytes.len() % 61, read) {
            assert!(status.starts_with('4'), "the request was rejected with {status} instead of a 4xx status");
        }
    }
}

fn check(request: &Request<'_>, longest: usize) {
    let announced = request.headers.get("content-length").filter(|_| 0 < longest);
    assert_eq!(announced.map_or(Ok(0), |length| length.parse()), Ok(request.body.len()));
    assert!(request.body.len() <= longest);
    assert!(!request.method.is_empty() && !request.path.is_empty() && !request.path.contains('?'));
    assert!(request.headers.keys().all(|name| *name == name.to_lowercase()));
}

pub(super) fn seeds() -> Vec<Seed> {
    vec![
        seed("get", "GET /metrics?a=b HTTP/1.1\r\nHost: localhost:9001\r\nAccept: */*\r\n\r\n"),
        seed("post", "POST /step HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\nblue"),
        seed("whole-address", "HEAD http://localhost:9001/ready HTTP/1.0\r\n\r\n"),
        seed("chunked", "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nblue\r\n0\r\n\r\n"),
    ]
}
