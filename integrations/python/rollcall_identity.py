"""Mutual TLS with a certificate that the agent (the Rollcall daemon on this host) writes to a directory and renews.

The agent's configuration calls that directory a token file. Only peers with an allowed SPIFFE ID can connect. You
specify an ID by its path, such as /service/control-plane, and the peer must be in this host's trust domain.

Copy this file into your service. It needs Python 3.9 and no packages.

    context = server_context("/etc/daemon/tls", ["/service/control-plane"])
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    await asyncio.start_server(handler, port=8443, ssl=context)

    urllib.request.urlopen(url, context=client_context("/etc/api/tls", ["/host/web-7/listener"]))

Every new connection uses the current files, so neither a renewal nor a rotation of the CA requires a reload.
The handshake, and each read and write, fail if the peer is on the agent's list of revoked certificates.
A server cannot read from a connection after the client's certificate has expired. If your server uses keep-alive,
call `should_close` for each response, so that clients reconnect before then.
"""
from __future__ import annotations

import logging
import os
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import urlsplit

log = logging.getLogger("rollcall")


def server_context(directory: str, allowed: list[str] | Callable[[str], object]) -> ssl.SSLContext:
    """Returns a TLS 1.3 server context that accepts only clients with one of the `allowed` IDs.

    `allowed` is a list of SPIFFE ID paths in this host's trust domain, or a function that returns whether a path is
    allowed. To accept every host, pass `re.compile("/host/[^/]+/caller").fullmatch`.

    `directory` is the `path` of a token file with `identity` in the agent's configuration. Raises `OSError` or
    `ValueError` if its files are missing or invalid.

    Changes to the returned context have no effect, so an HTTP library cannot add the system's root certificates to it.
    """
    return _Files(ssl.PROTOCOL_TLS_SERVER, directory, allowed).new_context()


def client_context(directory: str, allowed: list[str] | Callable[[str], object]) -> ssl.SSLContext:
    """Like `server_context`, but returns a client context that accepts only servers with one of the `allowed` IDs."""
    return _Files(ssl.PROTOCOL_TLS_CLIENT, directory, allowed).new_context()


def should_close(peer_certificate: Mapping[str, Any]) -> bool:
    """Returns whether a server should answer with `Connection: close`, so that the client reconnects.

    Pass the result of `getpeercert()`, or of `get_extra_info("peercert")` in asyncio. Returns True from the start of
    the last quarter of the certificate's lifetime. A healthy client has renewed its certificate by then.
    """
    start, end = (ssl.cert_time_to_seconds(peer_certificate[name]) for name in ("notBefore", "notAfter"))
    return time.time() >= end - (end - start) / 4


class _CheckedPeer:
    """A mixin that checks the peer's SPIFFE ID after the handshake, and the revocation list on each read and write.

    A read or write can start a handshake implicitly, so both first complete the handshake and the check of the ID.
    """

    _is_allowed = False

    def do_handshake(self, *args, **kwargs):
        super().do_handshake(*args, **kwargs)
        certificate = self.getpeercert()
        uris = [value for kind, value in certificate.get("subjectAltName", ()) if kind == "URI"]
        if len(uris) != 1 or not self.context.allows(uris[0]):
            raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, f"The peer's SPIFFE id is not allowed: {uris}")
        self._expires_at = ssl.cert_time_to_seconds(certificate["notAfter"])
        self._serial = certificate["serialNumber"].lower().lstrip("0")
        self._refuse_revoked()
        self._is_allowed = True

    def _refuse_revoked(self):
        if self._serial in self.context.files.current().revoked:
            raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, "The peer's certificate is revoked")

    def _require_check(self):
        if not self._is_allowed:
            self.do_handshake()

    def read(self, *args, **kwargs):
        self._require_check()
        data = super().read(*args, **kwargs)
        # Check after the read, because the certificate can expire while the read is blocked.
        if data and self.server_side and time.time() >= self._expires_at:
            raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, "The client's certificate has expired")
        if data:
            self._refuse_revoked()
        return data

    def write(self, data):
        self._require_check()
        self._refuse_revoked()
        return super().write(data)


class _Socket(_CheckedPeer, ssl.SSLSocket):
    def send(self, data, flags=0):
        self._require_check()
        self._refuse_revoked()
        return super().send(data, flags)


class _Object(_CheckedPeer, ssl.SSLObject):
    """The counterpart of `_Socket` that asyncio uses."""


class _Context(ssl.SSLContext):
    """An SSLContext that delegates each new connection to the context that was built from the current files.

    Updating one context in place would not work, because an SSLContext cannot remove a trusted root.
    """

    sslsocket_class = _Socket
    sslobject_class = _Object
    files: _Files
    trust_domain: str
    revoked: frozenset[str] = frozenset()
    num_tickets: int

    def allows(self, uri: str) -> bool:
        prefix = f"spiffe://{self.trust_domain}"
        return uri.startswith(f"{prefix}/") and bool(self.files.is_allowed(uri.removeprefix(prefix)))

    def wrap_socket(self, *args, **kwargs):
        return ssl.SSLContext.wrap_socket(self.files.current(), *args, **kwargs)

    def wrap_bio(self, *args, **kwargs):
        return ssl.SSLContext.wrap_bio(self.files.current(), *args, **kwargs)


class _Files:
    """Loads the files in the agent's directory into a context, and builds a new context whenever they change."""

    def __init__(self, protocol, path: str, allowed: list[str] | Callable[[str], object]):
        self._protocol = protocol
        self._path = path
        self.is_allowed = allowed if callable(allowed) else frozenset(allowed).__contains__
        self._lock = threading.Lock()  # guards the fields below
        self._version: tuple[int, int] | None = None
        self._can_read = True
        self._read()

    def new_context(self) -> _Context:
        context = _Context(self._protocol)
        context.files = self
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False  # The SPIFFE ID is checked instead of the DNS name.
        context.verify_mode = ssl.CERT_REQUIRED
        if self._protocol == ssl.PROTOCOL_TLS_SERVER:
            context.num_tickets = 0  # A resumed session would skip the check of the client's certificate.
        return context

    def current(self) -> _Context:
        """Returns the context for the current files, and reloads them first if the directory has changed.

        If the new files cannot be read, the previous certificate stays in use, and the error is logged once until a
        read succeeds.
        """
        with self._lock:
            try:
                self._read()
                self._can_read = True
            except (OSError, ValueError) as error:
                if self._can_read:
                    log.error("The last certificate stays in use: %s", error)
                self._can_read = False
            return self._context

    def _read(self) -> None:
        """Loads the files, unless the directory is unchanged since the last read.

        The symbolic link is resolved first, so that all files come from the same update.
        """
        # The agent updates the files by pointing a symbolic link at a new directory, which changes the inode. In a
        # container, the directory may instead be a mount whose files are replaced, which changes its timestamp.
        found = os.stat(self._path)
        version = (found.st_ino, found.st_ctime_ns)
        if version == self._version:
            return
        directory = os.path.realpath(self._path)
        with open(f"{directory}/spiffe-id", encoding="ascii") as file:
            trust_domain = urlsplit(file.read()).netloc
        context = self.new_context()
        context.trust_domain = trust_domain
        context.load_cert_chain(f"{directory}/cert.pem", f"{directory}/key.pem")
        context.load_verify_locations(f"{directory}/bundle.pem")
        if "revoked" in os.listdir(directory):  # An older agent does not write this file.
            with open(f"{directory}/revoked", encoding="ascii") as file:
                context.revoked = frozenset(file.read().split())
        self._version, self._context = version, context
