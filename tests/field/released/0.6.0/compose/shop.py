"""`shop.py` serves orders from PostgreSQL to callers with the token. Each answer has the digests of the secrets that it has loaded."""

import hashlib
import signal
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from os import _exit, environ

import psycopg2

NAMES = ("DATABASE_URL", "API_TOKEN", "SECRET_KEY")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        is_allowed = self.headers["Authorization"] == f"Bearer {environ['API_TOKEN']}"
        body = b""
        if is_allowed:
            with closing(psycopg2.connect(environ["DATABASE_URL"])):
                body = " ".join(hashlib.sha256(environ[name].encode()).hexdigest() for name in NAMES).encode()
        self.send_response(200 if is_allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


# The first process of a container ignores a signal that has no handler.
signal.signal(signal.SIGTERM, lambda *_: _exit(0))
ThreadingHTTPServer(("0.0.0.0", 8000), Handler).serve_forever()
