"""A server that a test steers through the files in DIRECTORY. `daemon.py DIRECTORY PORT [TOKEN_FILE]`

It reads its token from TOKEN_FILE or the variable TOKEN, and appends what it does to DIRECTORY/events.
It checks the token at `/`, and returns it at `/has`. program.ts describes the faults and the gates.
"""
import hashlib
import http.server
import os
import signal
import socket
import sys
import threading
import time

directory, port, token_file = sys.argv[1], int(sys.argv[2]), "".join(sys.argv[3:])


def read_token():
    return open(token_file).read().split("=")[-1].strip() if token_file else os.environ["TOKEN"]


def get_age():
    """Returns `old` or `new`. DIRECTORY has only a part of the old token's digest, because the agent would find a copy."""
    is_old = hashlib.sha256(token.encode()).hexdigest().startswith(open(f"{directory}/old").read())
    return "old" if is_old else "new"


def is_set(name):
    return any(os.path.exists(f"{directory}/{name}{suffix}") for suffix in ("", f".{get_age()}"))


def record(event):
    with open(f"{directory}/events", "a") as events:
        events.write(f"{event} {get_age()}\n")


def pass_gate(name):
    if is_set(f"gate-{name}"):
        record(f"waits-at-{name}")
    for _ in range(12_000):
        if not is_set(f"gate-{name}"):
            return
        time.sleep(0.1)


def crash():
    record("crash")
    os._exit(3)


def stop(*_):
    pass_gate("stop")
    if is_set("saves-at-stop"):
        with open(token_file, "w") as saved:
            saved.write(f"TOKEN={token}\n")
    record("stop")
    os._exit(0)


def reload(*_):
    global token
    token = read_token()
    record("load")


def notify_systemd():
    if address := os.environ.get("NOTIFY_SOCKET"):
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", address.replace("@", "\0", 1))


def listen_at_random_port():
    """Returns a listener at a port that the kernel has chosen, and that is below the default range of such ports."""
    for _ in range(1_000):
        listener = socket.create_server(("127.0.0.1", 0))
        if 10_000 < listener.getsockname()[1] < 32_768:
            return listener
    raise OSError("the kernel chooses no port below 32768")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/slow":
            pass_gate("request")
        is_allowed = self.path != "/" or (self.headers.get("X-Node-Token") == token and not is_set("rejects-all"))
        body = token.encode() if self.path == "/has" else b""
        self.send_response(200 if is_allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


token = read_token()
signal.signal(signal.SIGTERM, stop)
signal.signal(signal.SIGHUP, reload)
record("start")
pass_gate("start")
if is_set("fails-to-start"):
    crash()
notify_systemd()
if is_set("crashes-at-start"):
    crash()
if is_set("has-random-port"):
    random_listener = listen_at_random_port()
pass_gate("listen")
if is_set("crashes-before-listening"):
    crash()
if not is_set("never-listens"):
    server = http.server.ThreadingHTTPServer((os.environ.get("ADDRESS", "127.0.0.1"), port), Handler)
    # Python handles signals in the main thread, which would keep sleeping if another thread received one.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGHUP})
    threading.Thread(target=server.serve_forever, daemon=True).start()
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
for seconds in (2, 8):
    if is_set(f"crashes-after-{seconds}s"):
        time.sleep(seconds)
        crash()
time.sleep(3_600)
