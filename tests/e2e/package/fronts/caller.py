"""Posts without retries until STOP_FILE exists, and prints each outcome once. `caller.py PORT TOKEN_FILE STOP_FILE SECONDS...`

With the variable AUTHORITY, it uses HTTPS, and trusts only the certificate in that file.
"""
import http.client
import os
import select
import ssl
import sys
import threading
import time

port, token_file, stop_file = sys.argv[1:4]
outcomes = set()


def call(host, keeps_for):
    if authority := os.environ.get("AUTHORITY"):
        link = http.client.HTTPSConnection(host, int(port), timeout=60, context=ssl.create_default_context(cafile=authority))
    else:
        link = http.client.HTTPConnection(host, int(port), timeout=60)
    opened = 0
    for _ in range(30_000):
        if os.path.exists(stop_file):
            return
        # Like a pool, it leaves a connection that is old, or that the other side has closed.
        if link.sock and (time.time() - opened >= keeps_for or select.select([link.sock], [], [], 0)[0]):
            link.close()
        opened = opened if link.sock else time.time()
        try:
            with open(token_file) as token:
                link.request("POST", "/", b"data", {"X-Node-Token": token.read().strip()})
            response = link.getresponse()
            outcomes.add(f"{response.status} {response.read().decode()}")
        except (OSError, http.client.HTTPException) as error:
            outcomes.add(f"{error!r} at {time.strftime('%T')}")
            link.close()
        time.sleep(0.05)


callers = [threading.Thread(target=call, args=(h, s)) for h in ("192.0.2.1", "2001:db8::1") for s in map(int, sys.argv[4:])]
for caller in callers:
    caller.start()
for caller in callers:
    caller.join()
print("\n".join(sorted(outcomes)))
