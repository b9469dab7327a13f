"""`server.py PORT [FILE]` serves each function of ROUTES at /NAME/ARGUMENT, and `server.py NAME` calls it once.

Its settings are its variables, and the lines of FILE, which it reads at its start and on SIGHUP.
With NODE_TOKEN or the bcrypt hash NODE_HASH, every path but /public needs the token.
"""

import crypt
import hashlib
import hmac
import json
import os
import signal
import sys
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

NOTES = Path("/srv/notes")
port_or_route, *files = sys.argv[1:]
settings: dict[str, str] = dict(os.environ)


def load(*_: object) -> None:
    for file in files:
        settings.update(line.split("=", 1) for line in Path(file).read_text().splitlines())


def accepts(token: str) -> bool:
    if "NODE_HASH" in settings:
        return crypt.crypt(token, settings["NODE_HASH"]) == settings["NODE_HASH"]
    return token == settings.get("NODE_TOKEN", token)


def setting(name: str) -> str:
    return settings[name]


def sign(key: str = "") -> str:
    return hmac.new((key or settings["SECRET_KEY"]).encode(), b"user", "sha256").hexdigest()


def verify(signature: str) -> bool:
    return signature in map(sign, [settings["SECRET_KEY"], *json.loads(settings.get("OLD_KEYS", "[]"))])


def scramble(key: str, data: bytes) -> bytes:
    """Encrypts or decrypts. This stands in for a cipher, which Python's standard library lacks."""
    return bytes(a ^ b for a, b in zip(data, hashlib.shake_128(key.encode()).digest(len(data)), strict=True))


def write(name: str) -> str:
    (NOTES / f"{name}.new").write_bytes(scramble(settings["DATA_KEY"].split(",")[0], name.encode()))
    return (NOTES / f"{name}.new").rename(NOTES / f"{name}.note").stem


def read() -> str:
    notes = sorted(NOTES.glob("*.note"))
    for note in notes:
        if note.stem.encode() not in [scramble(key, note.read_bytes()) for key in settings["DATA_KEY"].split(",")]:
            raise ValueError(f"No key decrypts {note}.")
    return " ".join(note.stem for note in notes)


def reencrypt() -> list[str]:
    return [write(name) for name in read().split()]


ROUTES: dict[str, Callable[..., object]] = {
    one.__name__: one for one in (setting, sign, verify, write, read, reencrypt)
}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        _, name, *arguments = self.path.split("/")
        is_allowed = name == "public" or accepts(self.headers.get("X-Node-Token", ""))
        body = str(ROUTES[name](*arguments)).encode() if is_allowed and name in ROUTES else b""
        self.send_response(200 if is_allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


load()
if port_or_route in ROUTES:
    print(ROUTES[port_or_route]())
else:
    signal.signal(signal.SIGHUP, load)
    # The first process of a container ignores a signal that has no handler.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    ThreadingHTTPServer(("0.0.0.0", int(port_or_route)), Handler).serve_forever()
