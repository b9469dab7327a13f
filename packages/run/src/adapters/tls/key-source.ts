/**
 * Gives a front access to its server's key file after the front has dropped its privileges. A shell keeps the rights
 * of root for that. Its only input is an empty line, which it answers with the private key in that one file.
 */
import { spawn } from 'node:child_process';
import { ftruncateSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import type { KeySource } from '../../tls/server-keys.ts';
import { attempt } from '../files/usable-files.ts';
import { survive } from '../system/log.ts';

const FILE_BYTES = 65_536;
const ANSWER_MS = 2_000;
const END = '\0';
/** systemd signals every process of the unit. The shell must outlast the front, and exits when its input closes. */
const SCRIPT = `trap '' TERM USR2
while read -r _; do
  [ -f "$1" ] && head -c ${FILE_BYTES} "$1" | sed -n '/^-----BEGIN [A-Z ]*PRIVATE KEY-----/,/^-----END /p'
  printf '\\0'
done`;

/** Call this as root. `path` is absolute. `savedPath` keeps the key in use for the next process, and only root can open it. */
export function openKeySource(path: string, savedPath: string, onExit: () => void): KeySource & Disposable {
  const saved = openSync(savedPath, 'a+', 0o600);
  const reader = spawn('/bin/sh', ['-c', SCRIPT, 'rollcall-key-reader', path], {
    env: { PATH: '/usr/bin:/bin' },
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  reader.once('exit', onExit).stdin.on('error', () => undefined);
  // This discards an answer that has come too late.
  const { fd } = (reader.stdout.resume() as unknown as { _handle: { fd: number } })._handle;
  return {
    saved: readFileSync(saved, 'utf8'),
    read() {
      if (!reader.stdout.readable) return '';
      reader.stdin.write('\n');
      return awaitAnswer(fd);
    },
    save(pem) {
      survive(() => {
        ftruncateSync(saved);
        writeSync(saved, pem);
      });
    },
    [Symbol.dispose]: () => void reader.off('exit', onExit).stdin.end(),
  };
}

/** Blocks for a few milliseconds, because Node sends a waiting request as soon as a handshake's callback has returned. */
function awaitAnswer(fd: number): string {
  const chunk = Buffer.alloc(FILE_BYTES);
  const pause = new Int32Array(new SharedArrayBuffer(4));
  let text = '';
  for (const untilMs = performance.now() + ANSWER_MS; !text.endsWith(END); ) {
    if (performance.now() >= untilMs) return '';
    const length = attempt(() => readSync(fd, chunk)) ?? 0;
    text += chunk.toString('latin1', 0, length);
    if (length === 0) Atomics.wait(pause, 0, 0, 1);
  }
  return text.split(END).at(-2) ?? '';
}
