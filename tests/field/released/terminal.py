"""`terminal.py COMMAND QUESTION ANSWER...` runs a shell command on a terminal, and exits with its status.

At each prompt, it types the answer of the first question whose pattern matches. It fails at a prompt without an answer.
"""

import os
import pty
import re
import select
import sys

command, *pairs = sys.argv[1:]
pid, terminal = pty.fork()
if pid == 0:
    os.execvp("sh", ["sh", "-c", f"stty cols 120; exec {command}"])

unanswered = ""
while True:
    if select.select([terminal], [], [], 0.5)[0]:
        try:
            output = os.read(terminal, 65536).decode(errors="replace")
        except OSError:
            sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
        print(output, end="", flush=True)
        unanswered += output
        continue
    text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", unanswered)
    # A prompt leaves the cursor in its line.
    if re.search(r"[?:\]] \Z", text):
        question = re.sub(r"\s+", " ", text)
        answers = [answer for pattern, answer in zip(pairs[::2], pairs[1::2]) if re.search(pattern, question)]
        if not answers:
            sys.exit(f"No answer fits this question of `{command}`: {question}")
        os.write(terminal, f"{answers[0]}\n".encode())
        unanswered = ""
