"""Each program notes digests of the values that it starts with. The file outlives containers and reboots."""
import hashlib
import json
import sys


def announce(used, fallbacks):
    program = "worker" if "db_worker" in sys.argv else "web" if "gunicorn" in sys.argv[0] else None
    if program is None:
        return
    used, fallbacks = ([hashlib.blake2s(one.encode()).hexdigest() for one in some] for some in (used, fallbacks))
    with open("/notes/starts", "a") as notes:
        print(json.dumps({"program": program, "used": used, "fallbacks": fallbacks}), file=notes)
