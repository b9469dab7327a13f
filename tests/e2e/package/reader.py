"""A daemon that reads its secret once, and notes it in /srv/notes. `reader.py NAME [FILE|-] [PORT]`"""
import http.server
import os
import sys
import time

name, source, port = (sys.argv + [None, None])[1:4]
token = os.environ["TOKEN"] if source in (None, "-") else open(os.path.expandvars(source)).read().split("=")[-1].strip()
with open(f"/srv/notes/{name}", "a") as notes:
    print(token, file=notes)
# Some daemons take a bad value for no error.
if os.path.exists(f"/srv/only-{name}") and token != open(f"/srv/only-{name}").read().strip():
    sys.exit(0)
if port:
    http.server.HTTPServer(("127.0.0.1", int(port)), http.server.BaseHTTPRequestHandler).serve_forever()
time.sleep(3600)
