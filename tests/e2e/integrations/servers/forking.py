"""Checks a token before and after a fork, as a server does that loads its application before it starts workers."""
import os
import sys
import threading

from rollcall import Rollcall

tokens = Rollcall(sys.argv[1])
tokens.check(tokens.token_to_send(), user_agent="parent")
tokens.watch(1, print)()
if os.fork() != 0:
    sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))

ended = threading.Event()
tokens.check(tokens.token_to_send(), user_agent="worker")
tokens.watch(1, ended.set, user_agent="stream")
sys.exit(0 if ended.wait(30) else 1)
