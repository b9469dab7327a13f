"""Checks the shared token of requests, and reports to the Rollcall agent on this host who uses which version of it.

Copy this file into your service. It needs Python 3.9 and no packages.

    tokens = Rollcall("/etc/api/token")
    application = tokens.wsgi(application)  # Django, Flask
    application = tokens.asgi(application)  # FastAPI, Starlette

The agent replaces the tokens during a rotation. `Rollcall` reads them again by itself, within a second.
"""
from __future__ import annotations

import http.client
import json
import logging
import socket
import threading
import time
from hashlib import sha256
from hmac import compare_digest
from ipaddress import ip_address, ip_network
from itertools import islice

REFUSAL = b'{"error":"node token invalid"}'
REFUSAL_HEADERS = (("Content-Type", "application/json"), ("Content-Length", str(len(REFUSAL))))
READ_EVERY_SECONDS = 1
REPORT_EVERY_SECONDS = 1
# The largest report that the agent accepts.
USES_PER_REPORT = 500
# Bounds the memory for unreported callers while the agent is down.
MAX_WAITING_USES = 10_000
USER_AGENT_CHARACTERS = 128

log = logging.getLogger("rollcall")


class Rollcall:
    """The tokens of one token file. Threads can share it."""

    def __init__(self, directory: str):
        """`directory` is the `path` of the token file in the agent's configuration. Fails if it is missing or invalid."""
        self._path = f"{directory}/tokens.json"
        self._tokens = _Tokens(_read(self._path), self._path)
        self._read_at = time.monotonic()
        self._can_read = True
        self._lock = threading.Lock()  # for the fields below
        # Not yet reported: how often each caller used each version, by (version, source, user agent).
        self._uses: dict[tuple[int, str, str], int] = {}
        self._reporter: threading.Thread | None = None

    def wsgi(self, application):
        """WSGI middleware: answers 401 unless the request has an accepted token."""

        def guarded(environ, start_response):
            version = self.check(
                environ.get(self._current().wsgi_header),
                address=environ.get("REMOTE_ADDR"),
                forwarded_for=environ.get("HTTP_X_FORWARDED_FOR"),
                user_agent=environ.get("HTTP_USER_AGENT"),
            )
            if version is None:
                # A new list for each response, because servers and middleware add their headers to it.
                start_response("401 Unauthorized", list(REFUSAL_HEADERS))
                return [REFUSAL]
            environ["rollcall.version"] = version
            return application(environ, start_response)

        return guarded

    def asgi(self, application):
        """ASGI middleware: answers 401 unless the request has an accepted token. Covers WebSockets too."""

        async def guarded(scope, receive, send):
            if scope["type"] == "lifespan":
                return await application(scope, receive, send)

            def header(name):
                return ",".join(value.decode("latin-1") for key, value in scope["headers"] if key == name.encode())

            version = self.check(
                header(self._current().header),
                address=scope["client"][0] if scope.get("client") else None,
                forwarded_for=header("x-forwarded-for"),
                user_agent=header("user-agent"),
            )
            if version is not None:
                return await application({**scope, "rollcall.version": version}, receive, send)
            if scope["type"] == "websocket":
                return await send({"type": "websocket.close"})
            headers = [(name.lower().encode(), value.encode()) for name, value in REFUSAL_HEADERS]
            await send({"type": "http.response.start", "status": 401, "headers": headers})
            await send({"type": "http.response.body", "body": REFUSAL})

        return guarded

    def check(self, value, address=None, forwarded_for=None, user_agent=None) -> int | None:
        """Returns the version of an accepted token, or None. For servers that speak neither WSGI nor ASGI.

        `value` is that of the header with the token, and `address` that of the connection.
        """
        tokens = self._current()
        token = (value or "").strip()
        if tokens.header == "authorization":
            scheme, _, token = token.partition(" ")
            token = token.lstrip() if scheme.lower() == "bearer" else ""
        version, is_accepted = tokens.find(token.encode("utf-8", "surrogatepass"))
        if not token or version is None:
            return None
        source = _source(address, forwarded_for, tokens.trusted_proxies)
        self._count((version, source, (user_agent or "")[:USER_AGENT_CHARACTERS]))
        return version if is_accepted else None

    def token_to_send(self) -> str:
        """The token for requests to others. Call this for each request, because a rotation changes the token.

        Raises `LookupError` if this host no longer has the token.
        """
        token = self._current().to_send
        if token is None:
            raise LookupError("rollcall: this host no longer has the token")
        return token

    def _current(self) -> _Tokens:
        """Reads the file at most once a second. If that fails, the last tokens remain valid."""
        now = time.monotonic()
        if now - self._read_at < READ_EVERY_SECONDS:
            return self._tokens
        self._read_at = now
        try:
            text = _read(self._path)
            if text != self._tokens.text:
                self._tokens = _Tokens(text, self._path)
            self._can_read = True
        except (OSError, ValueError) as error:
            if self._can_read:
                log.error("The last tokens remain valid: %s", error)
            self._can_read = False
        return self._tokens

    def _count(self, use: tuple[int, str, str]) -> None:
        with self._lock:
            self._add(use, 1)
            # After a fork, the thread of the parent process is not alive here.
            if self._reporter is None or not self._reporter.is_alive():
                self._reporter = threading.Thread(target=self._report, name="rollcall", daemon=True)
                self._reporter.start()

    def _add(self, use: tuple[int, str, str], count: int) -> None:
        if len(self._uses) < MAX_WAITING_USES or use in self._uses:
            self._uses[use] = self._uses.get(use, 0) + count

    def _report(self) -> None:
        """Runs until everything is reported. The first use is sent at once, those that follow once a second."""
        while True:
            with self._lock:
                uses = {use: self._uses.pop(use) for use in list(islice(self._uses, USES_PER_REPORT))}
                if not uses:
                    self._reporter = None
                    return
            path = self._tokens.socket
            is_done = path is None or _post(path, uses)
            if not is_done:
                with self._lock:
                    for use, count in uses.items():
                        self._add(use, count)
            if not is_done or len(uses) < USES_PER_REPORT:
                time.sleep(REPORT_EVERY_SECONDS)


class _Tokens:
    """The content of `tokens.json`."""

    def __init__(self, text: str, path: str):
        self.text = text
        try:
            file = json.loads(text)
            self.accepted = [(one["token"].encode(), one["version"]) for one in file["accept"]]
            # Callers of a disabled version are refused, and reported to the agent.
            self.disabled = {one["sha256"]: one["version"] for one in file.get("disabled", [])}
            self.to_send = None  # After the agent has withdrawn the token, no token is accepted or sent.
            if not file.get("withdrawn"):
                self.to_send = next(one["token"] for one in file["accept"] if one["version"] == file["send"])
            self.header = file.get("header", "X-Node-Token").lower()
            self.wsgi_header = "HTTP_" + self.header.upper().replace("-", "_")
            self.socket = file.get("socket")  # The agent's. Without it, nothing is reported.
            self.trusted_proxies = [ip_network(one, strict=False) for one in file.get("trustedProxies", [])]
        except (ValueError, LookupError, TypeError, AttributeError, StopIteration):
            # The original error could contain a part of a token.
            raise ValueError(f"{path} has no valid tokens") from None

    def find(self, token: bytes) -> tuple[int | None, bool]:
        """Returns the version of a token, or None for an unknown token, and whether that version is accepted."""
        for accepted, version in self.accepted:
            if compare_digest(accepted, token):
                return version, True
        return self.disabled.get(sha256(token).hexdigest()), False


def _read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def _source(address, forwarded_for, trusted_proxies) -> str:
    """The address of the caller. Every proxy appends the address of its client. So the caller is the last address that
    is not a trusted proxy."""
    # A connection through a Unix socket has no address.
    source = (address or "127.0.0.1").removeprefix("::ffff:")
    if trusted_proxies and forwarded_for:
        for other in reversed(forwarded_for.split(",")):
            try:
                if not any(ip_address(source) in network for network in trusted_proxies):
                    break
                source = str(ip_address(other.strip().removeprefix("::ffff:") if "." in other else other.strip()))
            except ValueError:
                break
    return source


def _post(path: str, uses: dict[tuple[int, str, str], int]) -> bool:
    """Returns whether the agent has answered. If not, the uses must be sent again."""
    items = [
        {"version": version, "source": source, "userAgent": user_agent, "count": count}
        for (version, source, user_agent), count in uses.items()
    ]
    body = json.dumps({"uses": items}, ensure_ascii=False).encode("utf-8", "replace")
    connection = http.client.HTTPConnection("agent")
    try:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(5)
        connection.sock.connect(path)
        connection.request("POST", "/v1/usage", body, {"Content-Type": "application/json"})
        status = connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()
    # The agent would refuse the same report again, and all later uses would wait behind it.
    is_refused = 400 <= status < 500 and status != 429
    if is_refused:
        log.error("The agent refused a report of usage with status %s", status)
    return status < 300 or is_refused
