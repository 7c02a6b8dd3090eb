//! Fuzzes the request parser of the HTTP server, which serves the metrics and `paxos play`.
//!
//! Properties:
//!
//! - The result is the same however the stream is split into chunks.
//! - The body has the declared length and doesn't exceed the server's limit.
//! - The path has no query string, and header names are lowercase.
//! - A rejected request always gets a client error status (4xx).

use paxos_node::{heard_by_http_server, http::Request};

use super::{Seed, check_chunked_read, seed};

pub(super) fn fuzz(bytes: &[u8]) {
    for max_body_bytes in [0, 64] {
        // Unpack the request into a tuple, so that the results for two chunk sizes can be compared.
        let check_and_unpack = |request: Request<'_>| {
            check_request(&request, max_body_bytes);
            (request.method, request.path, request.headers, request.body)
        };
        let parse = |chunk_size| {
            heard_by_http_server(bytes, chunk_size, max_body_bytes).map(|request| request.map(check_and_unpack))
        };

        // Derive the chunk size from the input's length, so that it varies between inputs.
        let chunk_size = 1 + bytes.len() % 61;
        if let Some(Err(status)) = check_chunked_read(chunk_size, parse) {
            assert!(status.starts_with('4'), "the request was rejected with {status} instead of a 4xx status");
        }
    }
}

fn check_request(request: &Request<'_>, max_body_bytes: usize) {
    // With a limit of 0, the body must be empty whatever length the request declares.
    let declared_length = request.headers.get("content-length").filter(|_| max_body_bytes > 0);
    assert_eq!(declared_length.map_or(Ok(0), |length| length.parse()), Ok(request.body.len()));
    assert!(request.body.len() <= max_body_bytes);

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
