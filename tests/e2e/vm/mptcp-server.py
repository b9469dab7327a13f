"""Answers with the caller's address at port 8001, from one MPTCP socket for IPv4 and IPv6, as a server of Go 1.24 does."""
import http.server
import socket


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.client_address[0].removeprefix("::ffff:").encode())

    def log_message(self, *_):
        pass


server = http.server.ThreadingHTTPServer(("::", 8001), Handler, bind_and_activate=False)
server.socket = socket.socket(socket.AF_INET6, socket.SOCK_STREAM, socket.IPPROTO_MPTCP)
server.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
server.server_bind()
server.server_activate()
server.serve_forever()
