"""A service that answers `ok`: behind integrations/python/rollcall.py if it gets a token directory."""
import sys
from http.server import ThreadingHTTPServer
from wsgiref.simple_server import ServerHandler, WSGIRequestHandler, WSGIServer

from rollcall import Rollcall


def application(environ, start_response):
    start_response("200 OK", [("Content-Length", "2")])
    return [b"ok"]


class KeepAlive(ServerHandler):
    http_version = "1.1"


class Handler(WSGIRequestHandler):
    """wsgiref closes the connection after each request. This handler keeps it open, as real servers do."""

    protocol_version = "HTTP/1.1"
    # Otherwise each response waits 40 ms for an acknowledgment, and the server is almost idle.
    disable_nagle_algorithm = True

    def handle(self):
        self.close_connection = False
        while not self.close_connection:
            self.raw_requestline = self.rfile.readline(65537)
            if not self.raw_requestline or not self.parse_request():
                return
            handler = KeepAlive(self.rfile, self.wfile, sys.stderr, self.get_environ(), multithread=True)
            handler.request_handler = self
            handler.run(self.server.get_app())

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer, WSGIServer):
    pass


server = Server(("127.0.0.1", 0), Handler)
server.set_app(Rollcall(sys.argv[1]).wsgi(application) if len(sys.argv) > 1 else application)
print(server.server_port, flush=True)
server.serve_forever()
