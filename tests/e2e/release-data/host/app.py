"""`app.py ADDRESS:PORT` serves each function below at /NAME/ARGUMENT, and `app.py NAME ARGUMENT` calls it once."""

import hmac
import json
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from os import environ
from pathlib import Path

NOTES = Path("/srv/notes")


def variable(name: str) -> str:
    return environ[name]


def sign(key: str = "") -> str:
    return hmac.new((key or environ["SECRET_KEY"]).encode(), b"user", "sha256").hexdigest()


def verify(signature: str) -> bool:
    return signature in map(sign, [environ["SECRET_KEY"], *json.loads(environ.get("OLD_KEYS", "[]"))])


def crypt(key: str, data: bytes, direction: str) -> bytes:
    command = ["openssl", "enc", direction, "-aes-256-cbc", "-pbkdf2", "-iter", "1", "-pass", "env:KEY"]
    return subprocess.run(command, input=data, env={"KEY": key}, capture_output=True, check=False).stdout


def write(name: str) -> str:
    (NOTES / f"{name}.new").write_bytes(crypt(environ["DATA_KEY"].split(",")[0], name.encode(), "-e"))
    return (NOTES / f"{name}.new").rename(NOTES / f"{name}.note").stem


def read() -> str:
    notes = sorted(NOTES.glob("*.note"))
    for note in notes:
        if note.stem.encode() not in [crypt(key, note.read_bytes(), "-d") for key in environ["DATA_KEY"].split(",")]:
            raise ValueError(f"No key decrypts {note}.")
    return " ".join(note.stem for note in notes)


def reencrypt() -> list[str]:
    return [write(name) for name in read().split()]


def call(name: str, *arguments: str) -> str:
    return str({one.__name__: one for one in (variable, sign, verify, write, read, reencrypt)}[name](*arguments))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        is_allowed = self.headers["X-Node-Token"] == environ.get("NODE_TOKEN")
        body = call(*self.path.split("/")[1:]).encode() if is_allowed and self.path != "/" else b""
        self.send_response(200 if is_allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


if ":" in sys.argv[1]:
    address, port = sys.argv[1].split(":")
    ThreadingHTTPServer((address, int(port)), Handler).serve_forever()
else:
    print(call(*sys.argv[1:]))
