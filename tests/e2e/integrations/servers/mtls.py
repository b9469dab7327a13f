"""Uses integrations/python/rollcall_identity.py. GET / answers "ok". GET /PORT calls the daemon of web-7 on that port."""
import asyncio
import re
import sys
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

from rollcall_identity import client_context, server_context, should_close

kind, directory = sys.argv[1:]
as_server = server_context(directory, re.compile("/service/control-plane|/host/[^/]+/caller").fullmatch)
as_client = client_context(directory, ["/host/web-7/listener"])


def respond(path, close):
    try:
        body = b"ok" if path == "/" else urlopen(f"https://127.0.0.1:{path[1:]}", context=as_client).read()
    except OSError:
        body = b"server refused"
    connection = b"close" if close else b"keep-alive"
    return b"HTTP/1.1 200 OK\r\nConnection: %s\r\nContent-Length: %d\r\n\r\n%s" % (connection, len(body), body)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.close_connection |= should_close(self.connection.getpeercert())
        self.wfile.write(respond(self.path, self.close_connection))


async def handle(reader, writer):
    close = False
    with suppress(asyncio.IncompleteReadError, OSError):
        while not close:
            head = await reader.readuntil(b"\r\n\r\n")
            close = b"connection: close" in head.lower() or should_close(writer.get_extra_info("peercert"))
            writer.write(respond(head.decode().split()[1], close))
    writer.close()


async def serve():
    server = await asyncio.start_server(handle, "127.0.0.1", 0, ssl=as_server)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


if kind == "asyncio":
    asyncio.run(serve())
else:
    threads = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threads.socket = as_server.wrap_socket(threads.socket, server_side=True, do_handshake_on_connect=False)
    print(threads.server_port, flush=True)
    threads.serve_forever()
