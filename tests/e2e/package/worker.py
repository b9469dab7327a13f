"""`worker.py NAME SECONDS [ADDRESS]` notes its start and each signal in /srv/notes/NAME, and ends that long after the first."""
import http.server, os, resource, signal, subprocess, sys, threading, time

name, seconds, *address = sys.argv[1:]
token, asked = os.environ.get("NODE_TOKEN"), []


def note(*words):
    with open(f"/srv/notes/{name}", "a") as notes:
        print(*words, file=notes)


def start_child(kind, env):
    path = f"/srv/notes/{name}.{kind}"
    if not os.path.exists(path):
        # As in C or Go, the child inherits the open files.
        child = subprocess.Popen(["/bin/sleep", "900"], env=env, close_fds=kind == "holder")
        with open(path, "w") as file:
            file.write(str(child.pid))


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if name == "open" or self.headers["X-Node-Token"] == token else 401)
        self.end_headers()


for number in (signal.SIGTERM, signal.SIGINT, signal.SIGWINCH):
    signal.signal(number, lambda got, _: (asked.append(got), note(signal.Signals(got).name)))
for kind in os.environ.get("CHILDREN", "").split():
    start_child(kind, {"COPY": token} if kind == "holder" else {})
for host, port in (one.split(":") for one in address):
    threading.Thread(target=http.server.HTTPServer((host, int(port)), Handler).serve_forever, daemon=True).start()
note("started", os.getcwd(), resource.getrlimit(resource.RLIMIT_NOFILE)[0])
while not asked:
    time.sleep(0.1)
time.sleep(float(seconds))
note("finished")
