"""Kills the agent with SIGKILL as soon as it has replaced FILE, and prints the state of each UNIT. `kill-at-write.py FILE INODE [UNIT...]`"""
import os
import signal
import subprocess
import sys
import time

file, inode, *units = sys.argv[1:]


def show(name, *units):
    return subprocess.check_output(["systemctl", "show", "-P", name, *units], text=True).split()


pid = 0
for _ in range(200_000):
    # Another test may have killed the agent. Asking systemd only after the write would take too long.
    if not os.path.exists(f"/proc/{pid}"):
        time.sleep(0.2)
        pid = int(show("MainPID", "rollcall-agent")[0])
    elif os.stat(file).st_ino != int(inode):
        os.kill(pid, signal.SIGKILL)
        sys.exit(print(*show("ActiveState", *units)) if units else 0)
    time.sleep(0.002)
sys.exit("the agent has not replaced the file")
