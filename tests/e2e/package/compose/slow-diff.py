"""Relays /run/docker.sock to the engine at /run/engine.sock, and makes `docker diff` of one container take as long as a test wants.

/run/slow has the container's id. Its first diff passes. Each later one waits while that file exists, and fails while /run/fail does.
As in the engine, an inspection of the container waits for its diff. /run/held exists meanwhile.
"""
import pathlib
import socket
import threading
import time

slow, fail, held = (pathlib.Path("/run", name) for name in ("slow", "fail", "held"))
diffs = 0


def admit(request):
    global diffs
    path = f"/containers/{slow.read_text().strip()}/".encode() if slow.exists() else None
    if path and path + b"changes" in request:
        diffs += 1
        while diffs > 1 and slow.exists() and not fail.exists():
            held.touch()
            time.sleep(0.2)
        held.unlink(missing_ok=True)
        return diffs == 1 or not fail.exists()
    while path and path + b"json" in request and held.exists():
        time.sleep(0.2)
    return True


def copy(source, target, may_pass):
    try:
        while (data := source.recv(65536)) and may_pass(data):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        pass


server = socket.socket(socket.AF_UNIX)
server.bind("/run/docker.sock")
server.listen()
while True:
    client, engine = server.accept()[0], socket.socket(socket.AF_UNIX)
    engine.connect("/run/engine.sock")
    threading.Thread(target=copy, args=(client, engine, admit), daemon=True).start()
    threading.Thread(target=copy, args=(engine, client, bool), daemon=True).start()
