"""Checks the shared token of requests, and reports to the Rollcall agent on this host who uses which version of it.

Copy this file into your service. It needs Python 3.9 and no packages.

    tokens = Rollcall("/etc/api/token")
    application = tokens.wsgi(application)  # Django, Flask
    application = tokens.asgi(application)  # FastAPI, Starlette

The agent replaces the tokens during a rotation. `Rollcall` reads them again by itself, within a second. A response or
WebSocket that stays open counts as a use every second, and is closed when its version is no longer accepted.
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
# Some clients send their Basic password only after this challenge.
CHALLENGE = ("WWW-Authenticate", 'Basic realm="service"')
READ_EVERY_SECONDS = 0.2
REPORT_EVERY_SECONDS = 1
# The largest report that the agent accepts.
USES_PER_REPORT = 500
# Bounds the memory for unreported callers while the agent is down. Further callers are counted without a name.
MAX_WAITING_USES = 10_000
USER_AGENT_CHARACTERS = 128
# The longest token that the hub accepts.
TOKEN_BYTES = 4096
# Uses have times on the monotonic clock, so that a late report does not change their order. A fork shares that clock.
_CLOCK_ID = os.urandom(8).hex()
REPORTER, SWEEPER = "rollcall", "rollcall-streams"
ENDED = "rollcall: the token of this request is no longer accepted"
# Some proxies add the port to a forwarded address: 192.0.2.7:40112 or [2001:db8::7]:40112.
WITH_PORT = re.compile(r"^\[(.+)\](?::\d+)?$|^([\d.]+):\d+$")

log = logging.getLogger("rollcall")
_instances: WeakSet[Rollcall] = WeakSet()


class Rollcall:
    """The tokens of one token file. Threads can share it."""

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        """`directory` is the `path` of the token file in the agent's configuration. Fails if it is missing or invalid."""
        self._path = f"{directory}/tokens.json"
        self._tokens = _Tokens(_read(self._path), self._path)
        self._read_at = time.monotonic()
        self._can_read = True
        self._reading = threading.RLock()  # for changes of the fields above
        self._lock = threading.Lock()  # for the fields below
        # Not yet reported: the count, and the first and the last time, by (version, source, user agent).
        self._uses: dict[tuple[int, str, str], tuple[int, int, int]] = {}
        # The names of the running threads. Asking the threads themselves would slow down every request.
        self._threads: set[str] = set()
        # Changing this set needs no lock, so a finalizer can remove a stream.
        self._streams: set[_Stream] = set()
        _instances.add(self)

    def wsgi(self, application: Callable[[Any, Any], Iterable[bytes]]) -> Callable[[Any, Any], Iterable[bytes]]:
        """WSGI middleware: answers 401 unless the request has an accepted token."""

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
            # Servers treat lists and files specially, and neither is endless.
            if isinstance(body, (list, tuple)) or type(body) is environ.get("wsgi.file_wrapper"):
                stream.done()
                return body
            return _WsgiBody(body, stream)

        return guarded

    def asgi(
        self, application: Callable[[Any, Any, Any], Awaitable[None]]
    ) -> Callable[[Any, Any, Any], Coroutine[Any, Any, None]]:
        """ASGI middleware: answers 401 unless the request has an accepted token. Covers WebSockets too."""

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
        """Returns the version of an accepted token, or None. For servers that speak neither WSGI nor ASGI.

        `value` is that of the header or decoded query parameter with the token, and `address` that of the connection.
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
        """For a stream that `check` has accepted, as in gRPC. Call the returned function when the stream has ended.

        Reports the stream as a use, and calls `end` from another thread when the version is no longer accepted.
        """
        return self._watch(version, (address, forwarded_for, user_agent), end).done

    def token_to_send(self) -> str:
        """The token for requests to others. Call this for each request, because a rotation changes the token.

        Raises `LookupError` if this host no longer has the token.
        """
        token = self._current().to_send
        if token is None:
            raise LookupError("rollcall: this host no longer has the token")
        return token

    def _current(self) -> _Tokens:
        """Reads the file at most five times a second. If that fails, the last tokens remain valid."""
        if time.monotonic() - self._read_at >= READ_EVERY_SECONDS:
            # Other threads must wait, because after an idle time the last tokens can be of any age.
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
        """If the thread fails, the next request starts another."""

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
        """Runs until no stream is open. A stream that was not open at the previous sweep may be an ordinary request."""
        before: set[_Stream] = set()
        while True:
            time.sleep(REPORT_EVERY_SECONDS)
            with self._lock:
                # In this order, a new stream is either in the copy, or starts another sweeper.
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
        address, forwarded_for, user_agent = caller
        source = _source(address, forwarded_for, self._tokens.trusted_proxies)
        use = version, source, (user_agent or "")[:USER_AGENT_CHARACTERS]
        with self._lock:
            at_ns = time.monotonic_ns()
            self._add(use, 1, at_ns, at_ns)
        if REPORTER not in self._threads:
            self._start(REPORTER, self._report)

    def _add(self, use: tuple[int, str, str], count: int, first_ns: int, last_ns: int) -> None:
        if len(self._uses) >= MAX_WAITING_USES and use not in self._uses:
            use = use[0], "unknown", ""
        before, since_ns, until_ns = self._uses.get(use) or (0, first_ns, last_ns)
        self._uses[use] = before + count, min(since_ns, first_ns), max(until_ns, last_ns)

    def _report(self) -> None:
        """Runs until everything is reported. The first use is sent at once, those that follow once a second."""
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
    """A fork copies no threads, and one of them may have held a lock."""
    for instance in _instances:
        instance._reading, instance._lock, instance._threads = threading.RLock(), threading.Lock(), set()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_threads)


class _Stream:
    """A request that has not ended yet."""

    __slots__ = ("_end", "_streams", "caller", "is_ended", "version")

    def __init__(
        self, version: int, caller: tuple[str | None, ...], end: Callable[[], object], streams: set[_Stream]
    ) -> None:
        self.version, self.caller, self.is_ended = version, caller, False
        self._end, self._streams = end, streams

    def done(self) -> None:
        self._streams.discard(self)

    def end(self) -> None:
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
    """Not a generator, because closing one that has not started would not close the application's body."""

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
    """Ends an idle response or a WebSocket, if the WSGI server provides its socket."""
    connection = environ.get("gunicorn.socket") or environ.get("werkzeug.socket")
    if connection is not None:
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)


class _AsgiCall:
    """Ends a request by canceling its task. Without asyncio, as in Trio, its next message fails instead."""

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
        # Background tasks run after the response, and must not be canceled.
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
    """The content of `tokens.json`."""

    def __init__(self, text: str, path: str):
        self.text = text
        try:
            file = json.loads(text)
            encoded = [(one["version"], one["token"].encode()) for one in file["accept"]]
            self.accepted = [(version, len(token), token.ljust(TOKEN_BYTES, b"~")) for version, token in encoded]
            # Callers of a disabled version are refused, and reported to the agent.
            self.disabled = {one["sha256"]: one["version"] for one in file.get("disabled", [])}
            self.to_send = None  # After the agent has withdrawn the token, no token is accepted or sent.
            if not file.get("withdrawn"):
                self.to_send = next(one["token"] for one in file["accept"] if one["version"] == file["send"])
            self.header = file.get("header", "X-Node-Token").lower()
            self.wsgi_header = "HTTP_" + self.header.upper().replace("-", "_")
            self.basic_user: str | None = file.get("basicUser")
            self.query_parameter: str | None = file.get("queryParameter")
            self.refusal_headers = [*REFUSAL_HEADERS] if self.basic_user is None else [*REFUSAL_HEADERS, CHALLENGE]
            self.socket = file.get("socket")  # The agent's. Without it, nothing is reported.
            self.trusted_proxies = [ip_network(one, strict=False) for one in file.get("trustedProxies", [])]
        except (ValueError, LookupError, TypeError, AttributeError, StopIteration):
            # The original error could contain a part of a token.
            raise ValueError(f"{path} has no valid tokens") from None

    def token_in(self, value: str) -> str:
        """Returns an empty string if the value has another scheme or user."""
        if self.query_parameter is not None:
            # A token has no spaces, so each was a + that the caller did not escape.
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
        """Compares every byte that the caller sent with every accepted token.

        Those are padded, so the duration reveals neither their length nor which one matched.
        """
        found, sent = None, len(token)
        for version, length, padded in self.accepted:
            found = (found, version)[compare_digest(padded[:sent], token) & (length == sent)]
        return found


def _query_value(query: str, name: str) -> str:
    """A repeated parameter is refused, because a proxy might have checked the other value."""
    values = parse_qs(query, keep_blank_values=True).get(name, [])
    return values[0] if len(values) == 1 else ""


def _read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def _source(address, forwarded_for, trusted_proxies) -> str:
    """The address of the caller. Every proxy appends the address of its client. So the caller is the last address that
    is not a trusted proxy."""
    # A connection through a Unix socket has no address.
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
    """Returns whether the agent has answered. If not, the uses must be sent again."""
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
    # The agent would refuse the same report again, and all later uses would wait behind it.
    is_refused = 400 <= status < 500 and status != 429
    if is_refused:
        log.error("The agent refused a report of usage with status %s", status)
    return status < 300 or is_refused
