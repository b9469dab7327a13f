"""Replaces the tokens while idle. Then prints the version that each of two threads finds during one slow read."""
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import rollcall

directory, token = sys.argv[1:]
tokens = rollcall.Rollcall(directory)
os.replace(f"{directory}/next.json", f"{directory}/tokens.json")
time.sleep(rollcall.READ_EVERY_SECONDS)
read = rollcall._read


def read_slowly(path: str) -> str:
    time.sleep(0.1)
    return read(path)


rollcall._read = read_slowly
with ThreadPoolExecutor(2) as pool:
    print(*pool.map(tokens.check, [token, token]))
