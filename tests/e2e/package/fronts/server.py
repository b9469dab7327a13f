"""A server that knows one token, answers with its caller's address, and dies at once on SIGTERM. `server.py PORT [open]`"""
import http.server
import os
import socket
import sys

# Some servers prefer a copy that they have stored. This one does so for one run.
stored, token = f"/srv/stored-{sys.argv[1]}", os.environ["TOKEN"]
if os.path.exists(stored):
    token = open(stored).read()
    os.remove(stored)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_allowed = "open" in sys.argv or self.headers.get("X-Node-Token") == token
        body = self.client_address[0].removeprefix("::ffff:").encode()
        self.send_response(200 if is_allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6
    allow_reuse_address = "exclusive" not in sys.argv
    request_queue_size = 128


udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", int(sys.argv[1])))
Server(("::", int(sys.argv[1])), Handler).serve_forever()
