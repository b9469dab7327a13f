"""A site with cookies that Django signs. Debian 12's Django does not try SECRET_KEY_FALLBACKS by itself."""

import json
from collections.abc import Callable
from os import environ

from django.core.signing import Signer

keys = [environ["SECRET_KEY"], *json.loads(environ.get("SECRET_KEY_FALLBACKS", "[]"))]
cookies = ["user=" + Signer(key=key, algorithm="sha256").sign("ada") for key in keys]


def application(request: dict[str, str], respond: Callable[..., object]) -> list[bytes]:
    if request["PATH_INFO"] == "/me" and request.get("HTTP_COOKIE") not in cookies:
        respond("401 Unauthorized", [])
    else:
        respond("200 OK", [("Set-Cookie", cookies[0])])
    return []
