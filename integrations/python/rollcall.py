"""Authenticates requests that carry a shared token, and reports to the Rollcall agent who uses which version.

A shared token is a secret that many hosts send to authenticate, and its successive values are numbered versions. The
agent is the Rollcall daemon on this host. It writes the accepted versions to tokens.json in a directory that its
configuration calls a token file. The usage reports tell Rollcall which callers still send an old version.

Copy this file into your service. It needs Python 3.9 and no packages.

    tokens = Rollcall("/etc/api/token")
    application = tokens.wsgi(application)  # Django, Flask
    application = tokens.asgi(application)  # FastAPI, Starlette

The agent replaces the tokens during a rotation, and `Rollcall` picks up the change within a second, without a reload. A
stream, which is a response or WebSocket that stays open, is reported as a use every second. It is closed when the
version that its caller sent is no longer accepted.
"""
from __future__ import annotations

import asyncio
import http.client
import json
import logging
import os
import re
import socket
import threading
import time
from base64 import b64decode
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator
from contextlib import suppress
from functools import partial
from hashlib import sha256
from hmac import compare_digest
from ipaddress import ip_address, ip_network
from itertools import islice
from typing import Any
from urllib.parse import parse_qs
from weakref import WeakSet

REFUSAL = b'{"error":"node token invalid"}'
REFUSAL_HEADERS = (("Content-Type", "application/json"), ("Content-Length", str(len(REFUSAL))))
# Some clients send their Basic password only after they receive this challenge.
CHALLENGE = ("WWW-Authenticate", 'Basic realm="service"')
READ_EVERY_SECONDS = 0.2
REPORT_EVERY_SECONDS = 1
# The maximum number of entries that the agent accepts in one usage report.
USES_PER_REPORT = 500
# The limit on unreported entries, which bounds memory while the agent is down. Beyond it, requests from new callers are
# counted by version only, without their address and user agent.
MAX_WAITING_USES = 10_000
USER_AGENT_CHARACTERS = 128
# The length of the longest token that the hub (the Rollcall server) accepts. Accepted tokens are padded to it.
TOKEN_BYTES = 4096
# Identifies this process's monotonic clock to the agent. Uses are timed on that clock, so that a delayed report does
# not change their order. A forked process shares the clock, so it keeps the id.
_CLOCK_ID = os.urandom(8).hex()
# The names of the background threads that send usage reports and check open streams.
REPORTER, SWEEPER = "rollcall", "rollcall-streams"
ENDED = "rollcall: the token of this request is no longer accepted"
# Some proxies add the port to a forwarded address: 192.0.2.7:40112 or [2001:db8::7]:40112.
WITH_PORT = re.compile(r"^\[(.+)\](?::\d+)?$|^([\d.]+):\d+$")

log = logging.getLogger("rollcall")
_instances: WeakSet[Rollcall] = WeakSet()


class Rollcall:
    """Checks requests against the tokens of one token file, and reports their use. It is thread-safe."""

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        """Reads `tokens.json` in `directory`, which is the `path` of the token file in the agent's configuration.

        Raises `OSError` if the file cannot be read, and `ValueError` if it is invalid.
        """
        self._path = f"{directory}/tokens.json"
        self._tokens = _Tokens(_read(self._path), self._path)
        self._read_at = time.monotonic()
        self._can_read = True
        self._reading = threading.RLock()  # guards changes to the fields above
        self._lock = threading.Lock()  # guards the fields below
        # The requests that are not yet reported. Maps (version, source address, user agent) to the number of requests
        # and the times of the first and the last request.
        self._uses: dict[tuple[int, str, str], tuple[int, int, int]] = {}
        # The names of the running background threads. Querying the thread objects would slow down every request.
        self._threads: set[str] = set()
        # The open streams. Changing this set needs no lock, so a finalizer can safely remove a stream.
        self._streams: set[_Stream] = set()
        _instances.add(self)

    def wsgi(self, application: Callable[[Any, Any], Iterable[bytes]]) -> Callable[[Any, Any], Iterable[bytes]]:
        """Wraps a WSGI application, and answers 401 unless the request has an accepted token.

        The application finds the token's version in `environ["rollcall.version"]`.
        """

        def guarded(environ: dict[str, Any], start_response: Callable[..., object]) -> Iterable[bytes]:
            caller = environ.get("REMOTE_ADDR"), environ.get("HTTP_X_FORWARDED_FOR"), environ.get("HTTP_USER_AGENT")
            tokens = self._current()
            if tokens.query_parameter is None:
                value = environ.get(tokens.wsgi_header)
            else:
                value = _query_value(environ.get("QUERY_STRING", ""), tokens.query_parameter)
            version = self._check(tokens, value, caller)
            if version is None:
                # A new list for each response, because servers and middleware add their headers to it.
                start_response("401 Unauthorized", list(tokens.refusal_headers))
                return [REFUSAL]
            environ["rollcall.version"] = version
            stream = self._watch(version, caller, lambda: _shut_down(environ))
            try:
                body = application(environ, start_response)
            except BaseException:
                stream.done()
                raise
            # Return lists and files unwrapped, because servers treat them specially, and both have a finite length.
            if isinstance(body, (list, tuple)) or type(body) is environ.get("wsgi.file_wrapper"):
                stream.done()
                return body
            return _WsgiBody(body, stream)

        return guarded

    def asgi(
        self, application: Callable[[Any, Any, Any], Awaitable[None]]
    ) -> Callable[[Any, Any, Any], Coroutine[Any, Any, None]]:
        """Wraps an ASGI application, and answers 401 unless the request has an accepted token.

        A WebSocket without an accepted token is closed before its handshake completes. The application finds the
        token's version in `scope["rollcall.version"]`.
        """

        async def guarded(
            scope: dict[str, Any], receive: Callable[[], Awaitable[Any]], send: Callable[[Any], Awaitable[None]]
        ) -> None:
            if scope["type"] == "lifespan":
                return await application(scope, receive, send)

            def header(name: str) -> str:
                return ",".join(value.decode("latin-1") for key, value in scope["headers"] if key == name.encode())

            address = scope["client"][0] if scope.get("client") else None
            caller = address, header("x-forwarded-for"), header("user-agent")
            tokens = self._current()
            if tokens.query_parameter is None:
                value = header(tokens.header)
            else:
                value = _query_value(scope.get("query_string", b"").decode("latin-1"), tokens.query_parameter)
            version = self._check(tokens, value, caller)
            if version is not None:
                call = _AsgiCall(receive, send, partial(self._watch, version, caller))
                return await call.run(application, {**scope, "rollcall.version": version})
            if scope["type"] == "websocket":
                return await send({"type": "websocket.close"})
            headers = [(name.lower().encode(), value.encode()) for name, value in tokens.refusal_headers]
            await send({"type": "http.response.start", "status": 401, "headers": headers})
            await send({"type": "http.response.body", "body": REFUSAL})

        return guarded

    def check(
        self,
        value: str | None,
        address: str | None = None,
        forwarded_for: str | None = None,
        user_agent: str | None = None,
    ) -> int | None:
        """Returns the version of the token in `value` if the token is accepted, and otherwise None.

        This is for servers that use neither WSGI nor ASGI. `value` is the whole value of the header that carries the
        token, or the decoded value of the query parameter. `address` is the remote IP address of the connection.

        Accepted and disabled tokens are reported to the agent as a use. Unknown tokens are not reported.
        """
        return self._check(self._current(), value, (address, forwarded_for, user_agent))

    def watch(
        self,
        version: int,
        end: Callable[[], object],
        address: str | None = None,
        forwarded_for: str | None = None,
        user_agent: str | None = None,
    ) -> Callable[[], None]:
        """Tracks a long-lived stream, such as a gRPC stream, whose token `check` has accepted.

        While the stream is open, it is reported as a use every second. When its version is no longer accepted, `end` is
        called from another thread, and must close the stream. Call the returned function when the stream has finished.
        """
        return self._watch(version, (address, forwarded_for, user_agent), end).done

    def token_to_send(self) -> str:
        """Returns the token to send in outgoing requests.

        Call this for each request, because a rotation changes the token. Raises `LookupError` if the agent has
        withdrawn the token from this host.
        """
        token = self._current().to_send
        if token is None:
            raise LookupError("rollcall: this host no longer has the token")
        return token

    def _current(self) -> _Tokens:
        """Returns the current tokens, and rereads the file if the last read was at least 200 ms ago.

        If the file is unreadable or invalid, the previous tokens remain valid, and the error is logged once until a
        read succeeds.
        """
        if time.monotonic() - self._read_at >= READ_EVERY_SECONDS:
            # Other threads must wait for the read, because after an idle period the cached tokens can be of any age.
            with self._reading:
                self._read_again()
        return self._tokens

    def _read_again(self) -> None:
        now = time.monotonic()
        if now - self._read_at < READ_EVERY_SECONDS:
            return
        try:
            text = _read(self._path)
            if text != self._tokens.text:
                self._tokens = _Tokens(text, self._path)
            self._read_at, self._can_read = now, True
        except (OSError, ValueError) as error:
            could_read, self._read_at, self._can_read = self._can_read, now, False
            if could_read:
                log.error("The last tokens remain valid: %s", error)

    def _check(self, tokens: _Tokens, value: str | None, caller: tuple[str | None, ...]) -> int | None:
        token = tokens.token_in(value or "").encode("utf-8", "surrogatepass")
        accepted = tokens.find_accepted(token)
        version = accepted or tokens.disabled.get(sha256(token).hexdigest())
        if not token or version is None:
            return None
        self._count(version, caller)
        return accepted

    def _watch(self, version: int, caller: tuple[str | None, ...], end: Callable[[], object]) -> _Stream:
        stream = _Stream(version, caller, end, self._streams)
        self._streams.add(stream)
        if SWEEPER not in self._threads:
            self._start(SWEEPER, self._sweep)
        return stream

    def _start(self, name: str, work: Callable[[], None]) -> None:
        """Starts the named background thread unless it is running. If it fails, the next request starts another."""

        def run() -> None:
            try:
                work()
            except BaseException:
                with self._lock:
                    self._threads.discard(name)
                raise

        with self._lock:
            if name not in self._threads:
                threading.Thread(target=run, name=name, daemon=True).start()
                self._threads.add(name)

    def _sweep(self) -> None:
        """Checks the open streams once a second, and returns when none is left.

        Counts each stream as a use, and closes the streams whose version is no longer accepted. A stream that was not
        yet open at the previous sweep is skipped, because it may be an ordinary short request.
        """
        before: set[_Stream] = set()
        while True:
            time.sleep(REPORT_EVERY_SECONDS)
            with self._lock:
                # Remove the name before copying, so that a new stream is either in the copy or starts another sweeper.
                self._threads.discard(SWEEPER)
                streams = self._streams.copy()
                if not streams:
                    return
                self._threads.add(SWEEPER)
            accepted = {version for version, _, _ in self._current().accepted}
            for stream in streams & before:
                self._count(stream.version, stream.caller)
                if stream.version not in accepted:
                    stream.end()
            before = streams

    def _count(self, version: int, caller: tuple[str | None, ...]) -> None:
        """Records one request for the next report, and starts the reporting thread if it is not running."""
        address, forwarded_for, user_agent = caller
        source = _source(address, forwarded_for, self._tokens.trusted_proxies)
        use = version, source, (user_agent or "")[:USER_AGENT_CHARACTERS]
        with self._lock:
            at_ns = time.monotonic_ns()
            self._add(use, 1, at_ns, at_ns)
        if REPORTER not in self._threads:
            self._start(REPORTER, self._report)

    def _add(self, use: tuple[int, str, str], count: int, first_ns: int, last_ns: int) -> None:
        """Merges requests into the unreported uses. The caller must hold `_lock`."""
        if len(self._uses) >= MAX_WAITING_USES and use not in self._uses:
            use = use[0], "unknown", ""
        before, since_ns, until_ns = self._uses.get(use) or (0, first_ns, last_ns)
        self._uses[use] = before + count, min(since_ns, first_ns), max(until_ns, last_ns)

    def _report(self) -> None:
        """Sends usage reports to the agent until no unreported uses remain.

        The first report is sent immediately, and later ones once a second, or without a pause after a full report. A
        report that fails is retried.
        """
        while True:
            with self._lock:
                uses = {use: self._uses.pop(use) for use in list(islice(self._uses, USES_PER_REPORT))}
                if not uses:
                    self._threads.discard(REPORTER)
                    return
            path = self._tokens.socket
            is_done = path is None or _post(path, uses)
            if not is_done:
                with self._lock:
                    for use, tally in uses.items():
                        self._add(use, *tally)
            if not is_done or len(uses) < USES_PER_REPORT:
                time.sleep(REPORT_EVERY_SECONDS)


def _forget_threads() -> None:
    """Resets the locks and thread names in a forked child.

    The background threads do not exist in the child, and one of them may have held a lock at the time of the fork.
    """
    for instance in _instances:
        instance._reading, instance._lock, instance._threads = threading.RLock(), threading.Lock(), set()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_threads)


class _Stream:
    """An open request or connection that must be closed when its version is no longer accepted."""

    __slots__ = ("_end", "_streams", "caller", "is_ended", "version")

    def __init__(
        self, version: int, caller: tuple[str | None, ...], end: Callable[[], object], streams: set[_Stream]
    ) -> None:
        self.version, self.caller, self.is_ended = version, caller, False
        self._end, self._streams = end, streams

    def done(self) -> None:
        """Stops tracking the stream, because it has finished."""
        self._streams.discard(self)

    def end(self) -> None:
        """Closes the stream through its callback, unless it has already finished."""
        if self not in self._streams:
            return
        self.done()
        self.is_ended = True
        try:
            self._end()
        except Exception:
            log.exception("A stream could not be ended")

    def require_open(self) -> None:
        if self.is_ended:
            raise ConnectionAbortedError(ENDED)


class _WsgiBody:
    """A response body that raises `ConnectionAbortedError` once the request's token is no longer accepted.

    It is not a generator, because closing a generator that has not started would not close the application's body.
    """

    def __init__(self, body: Iterable[bytes], stream: _Stream) -> None:
        self._body, self._stream = body, stream

    def __iter__(self) -> Iterator[bytes]:
        for chunk in self._body:
            self._stream.require_open()
            yield chunk
        self._stream.done()

    def close(self) -> None:
        self._stream.done()
        if hasattr(self._body, "close"):
            self._body.close()

    def __del__(self) -> None:
        self._stream.done()


def _shut_down(environ: dict[str, Any]) -> None:
    """Shuts down the request's socket, to interrupt an idle response or a WebSocket.

    Does nothing unless the WSGI server exposes the socket, as Gunicorn and Werkzeug do.
    """
    connection = environ.get("gunicorn.socket") or environ.get("werkzeug.socket")
    if connection is not None:
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)


class _AsgiCall:
    """Runs one ASGI request, and cancels its asyncio task when its token is no longer accepted.

    Without asyncio, as in Trio, the request's next `send` or `receive` raises `ConnectionAbortedError` instead.
    """

    def __init__(
        self,
        receive: Callable[[], Awaitable[Any]],
        send: Callable[[Any], Awaitable[None]],
        watch: Callable[[Callable[[], None]], _Stream],
    ) -> None:
        self._receive, self._send = receive, send
        self._task: asyncio.Task[Any] | None = None
        with suppress(RuntimeError):
            self._task = asyncio.current_task()
        self._stream = watch(self._end)

    async def run(self, application: Callable[[Any, Any, Any], Awaitable[None]], scope: dict[str, Any]) -> None:
        try:
            await application(scope, self.receive, self.send)
        except (asyncio.CancelledError, ConnectionAbortedError):
            if not self._stream.is_ended:
                raise
            if self._task is not None and hasattr(self._task, "uncancel"):
                self._task.uncancel()
        finally:
            self._task = None
            self._stream.done()
        # The server closes an unfinished HTTP response by itself. 1008 means a policy violation.
        if self._stream.is_ended and scope["type"] == "websocket":
            await self._send({"type": "websocket.close", "code": 1008})

    async def receive(self) -> Any:
        event = await self._receive()
        self._stream.require_open()
        if event["type"].endswith(".disconnect"):
            self._stream.done()
        return event

    async def send(self, event: Any) -> None:
        self._stream.require_open()
        await self._send(event)
        # Stop tracking once the response is complete, because background tasks run after it and must not be canceled.
        kind = event["type"]
        if kind == "websocket.close" or (kind == "http.response.body" and not event.get("more_body")):
            self._stream.done()

    def _end(self) -> None:
        task = self._task
        if task is not None:
            task.get_loop().call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        # The request can finish before the loop gets to this call.
        if self._task is not None:
            self._task.cancel()


class _Tokens:
    """The parsed content of `tokens.json`."""

    def __init__(self, text: str, path: str):
        self.text = text
        try:
            file = json.loads(text)
            encoded = [(one["version"], one["token"].encode()) for one in file["accept"]]
            self.accepted = [(version, len(token), token.ljust(TOKEN_BYTES, b"~")) for version, token in encoded]
            # Maps the hex SHA-256 digest of each disabled token to its version. A request with such a token is
            # rejected, but is still reported to the agent.
            self.disabled = {one["sha256"]: one["version"] for one in file.get("disabled", [])}
            self.to_send = None  # After the agent has withdrawn the token, no token is accepted or sent.
            if not file.get("withdrawn"):
                self.to_send = next(one["token"] for one in file["accept"] if one["version"] == file["send"])
            self.header = file.get("header", "X-Node-Token").lower()
            self.wsgi_header = "HTTP_" + self.header.upper().replace("-", "_")
            self.basic_user: str | None = file.get("basicUser")
            self.query_parameter: str | None = file.get("queryParameter")
            self.refusal_headers = [*REFUSAL_HEADERS] if self.basic_user is None else [*REFUSAL_HEADERS, CHALLENGE]
            self.socket = file.get("socket")  # The agent's Unix socket. Without it, nothing is reported.
            self.trusted_proxies = [ip_network(one, strict=False) for one in file.get("trustedProxies", [])]
        except (ValueError, LookupError, TypeError, AttributeError, StopIteration):
            # The original error is dropped, because its message could contain part of a token.
            raise ValueError(f"{path} has no valid tokens") from None

    def token_in(self, value: str) -> str:
        """Extracts the token from the value of the header or query parameter.

        Returns an empty string if an Authorization header has the wrong scheme or the wrong Basic user.
        """
        if self.query_parameter is not None:
            # Tokens contain no spaces, so each space is a + that the caller did not escape and URL decoding replaced.
            return value.replace(" ", "+")
        if self.header != "authorization":
            return value.strip()
        scheme, _, rest = value.strip().partition(" ")
        if self.basic_user is None:
            return rest.lstrip() if scheme.lower() == "bearer" else ""
        try:
            user, _, password = b64decode(rest.lstrip(), validate=True).decode().partition(":")
        except ValueError:
            return ""
        return password if scheme.lower() == "basic" and user == self.basic_user else ""

    def find_accepted(self, token: bytes) -> int | None:
        """Returns the version of an accepted token, or None for any other token.

        Every byte that the caller sent is compared with every accepted token. The accepted tokens are padded to a fixed
        length, so the time taken reveals neither their length nor which one matched.
        """
        found, sent = None, len(token)
        for version, length, padded in self.accepted:
            found = (found, version)[compare_digest(padded[:sent], token) & (length == sent)]
        return found


def _query_value(query: str, name: str) -> str:
    """Returns the decoded value of a query parameter, or an empty string if it is missing or repeated.

    A repeated parameter is rejected, because a proxy might have checked a different value.
    """
    values = parse_qs(query, keep_blank_values=True).get(name, [])
    return values[0] if len(values) == 1 else ""


def _read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def _source(address, forwarded_for, trusted_proxies) -> str:
    """Returns the IP address of the caller.

    Each proxy appends its client's address to X-Forwarded-For, so the search starts at the connection's address and
    moves backward through that header. It stops at the first address that is not a trusted proxy, or before an entry
    that is not a valid address.
    """
    # A connection through a Unix socket has no IP address, so it is reported as local.
    source = (address or "127.0.0.1").removeprefix("::ffff:")
    if trusted_proxies and forwarded_for:
        for entry in reversed(forwarded_for.split(",")):
            other = WITH_PORT.sub(r"\1\2", entry.strip())
            try:
                if not any(ip_address(source) in network for network in trusted_proxies):
                    break
                source = str(ip_address(other.removeprefix("::ffff:") if "." in other else other))
            except ValueError:
                break
    return source


def _post(path: str, uses: dict[tuple[int, str, str], tuple[int, int, int]]) -> bool:
    """Sends one usage report to the agent, and returns False if the uses must be sent again.

    Returns True if the agent accepted the report, or rejected it permanently with a 4xx status other than 429.
    """
    items = [
        {
            "version": version,
            "source": source,
            "userAgent": user_agent,
            "count": count,
            "firstUs": first_ns // 1000,
            "lastUs": last_ns // 1000,
        }
        for (version, source, user_agent), (count, first_ns, last_ns) in uses.items()
    ]
    clock = {"id": _CLOCK_ID, "unixMs": int(time.time() * 1000), "nowUs": time.monotonic_ns() // 1000}
    report = {"uses": items, "clock": clock, "rereadMs": round(READ_EVERY_SECONDS * 1000)}
    body = json.dumps(report, ensure_ascii=False).encode("utf-8", "replace")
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
    # A rejected report is dropped. The agent would reject it again, and all later reports would wait behind it.
    is_refused = 400 <= status < 500 and status != 429
    if is_refused:
        log.error("The agent refused a report of usage with status %s", status)
    return status < 300 or is_refused
