"""Writes keys with the C core of gRPC, on which the clients for Python, C++ and Ruby are built.

The arguments are the addresses of the nodes. Each key names what is special about its call.
"""

import sys

import grpc


def put(key: str, target: str, authority: str = "", compression: grpc.Compression = grpc.Compression.NoCompression) -> None:
    options = [("grpc.lb_policy_name", "round_robin"), ("grpc.enable_http_proxy", 0)]
    options += [("grpc.default_authority", authority)] if authority else []
    # A PutRequest with a value of 4,096 bytes. The client does not compress a short one.
    request = bytes([10, len(key)]) + key.encode() + bytes([18, 0x80, 32]) + b"v" * 4096
    with grpc.insecure_channel(target, options) as channel:
        call = channel.unary_unary("/etcdserverpb.KV/Put")
        for _ in range(10):
            error = call.future(request, timeout=60, wait_for_ready=True, compression=compression).exception()
            if error is None:
                return
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                break
    sys.exit(f"{key}: {error}")


first = sys.argv[1]
put("all-addresses", "ipv4:" + ",".join(sys.argv[1:]))
put("gzip", first, compression=grpc.Compression.Gzip)
put("long-authority", first, "long " * 8000)
put("url-as-authority", first, f"#initially=[http://{first}]")
