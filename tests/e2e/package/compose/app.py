"""A server that reads its token once, from TOKEN or a file, and tells it at /has. `app.py [FILE]`"""
import http.server
import os
import signal
import ssl
import sys

token = open(sys.argv[1]).read().split("=")[-1].strip() if sys.argv[1:] else os.environ["TOKEN"]
# Some programs keep running with a bad value, and only their health check tells.
is_healthy = token.startswith(os.environ.get("HEALTHY_WITH", ""))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_allowed = "OPEN" in os.environ or self.headers.get("X-Node-Token") == token
        status, body = {"/has": (200, token), "/health": (200 if is_healthy else 500, "")}.get(
            self.path, (200 if is_allowed else 401, self.client_address[0])
        )
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
server = http.server.ThreadingHTTPServer(("0.0.0.0", 8000), Handler)
if "CERTIFICATE" in os.environ:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(os.environ["CERTIFICATE"])
    server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
