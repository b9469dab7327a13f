"""`server.py PLACE SOURCE ADDRESS...` knows one token, and checks it in one place of a request.

SOURCE is the token, a file that the server reads at its start and on SIGHUP, or `env` if APP_TOKEN has either.
Each answer is a digest of what the server has loaded. With the place `none` or `reread`, it checks nothing.
"""

import base64
import hashlib
import hmac
import os
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

place, source, *addresses = sys.argv[1:]


def load(*_: object) -> None:
    global token
    given = os.environ["APP_TOKEN"] if source == "env" else source
    token = Path(given).read_text().split()[-1] if given.startswith("/") else given


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def sign(content: bytes) -> bytes:
    return hmac.digest(token.encode(), content, "sha256")


class Handler(BaseHTTPRequestHandler):
    def has_token(self) -> bool:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        credential = self.headers.get("Authorization", "").partition(" ")[2]
        signed, _, signature = credential.rpartition(".")
        return {
            "header": self.headers["X-Node-Token"] == token,
            "hash": digest(self.headers.get("X-Node-Token", "")) == token,
            "bearer": credential == token,
            "basic": credential == base64.b64encode(f"ada:{token}".encode()).decode(),
            "query": self.path.endswith(f"?key={token}"),
            "cookie": self.headers["Cookie"] == f"key={token}",
            "body": body == f"key={token}".encode(),
            "jwt": signature == base64.urlsafe_b64encode(sign(signed.encode())).decode().rstrip("="),
            "hmac": self.headers["X-Signature"] == "sha256=" + sign(body).hex(),
        }.get(place, True)

    def do_GET(self) -> None:
        if place == "reread":
            load()
        is_allowed = self.has_token() or self.path == "/healthz"
        body = digest(os.environ["OTHER_TOKEN"] if self.path == "/other" else token).encode()
        self.send_response(200 if is_allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


load()
signal.signal(signal.SIGHUP, load)
for address in addresses:
    host, port = address.split(":")
    Thread(target=ThreadingHTTPServer((host, int(port)), Handler).serve_forever, daemon=True).start()
while True:
    signal.pause()
