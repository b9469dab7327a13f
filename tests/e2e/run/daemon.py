"""Reads one token at its start, checks it, and sends it to its peer. Usage: daemon.py VARIABLE PORT PEER_PORT [ADDRESS]"""
import http.client
import http.server
import os
import sys
import time

TOKEN = os.environ.get(sys.argv[1], "unset")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status = 200 if self.headers["X-Node-Token"] == TOKEN else 401
        if status == 200 and self.path in ("/relay", "/circle"):
            peer = http.client.HTTPConnection("127.0.0.1", int(sys.argv[3]))
            path = "/relay" if self.path == "/circle" else "/nodes"
            peer.request("GET", path, headers={"X-Node-Token": TOKEN, "User-Agent": "control/1"})
            status = peer.getresponse().status
        self.send_response(status)
        self.end_headers()
        self.wfile.write(str(os.getpid()).encode())
        while status == 200 and self.path == "/stream":
            time.sleep(0.2)
            self.wfile.write(b".")

    def log_message(self, *_):
        pass


address = sys.argv[4] if len(sys.argv) > 4 else "127.0.0.1"
http.server.ThreadingHTTPServer((address, int(sys.argv[2])), Handler).serve_forever()
