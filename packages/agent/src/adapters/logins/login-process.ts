/** Tries a login in a separate process, so that the agent itself loads no database driver. */
import { spawn } from 'node:child_process';
import type { TryLogin } from '../../logins/login-tests.ts';
import { ownCommand } from '../system/own-command.ts';

const KILL_MS = 30_000;
/** Drivers would read further settings from the rest of the environment. */
const TRUST_VARIABLES = ['NODE_EXTRA_CA_CERTS', 'NODE_USE_SYSTEM_CA', 'SSL_CERT_FILE', 'SSL_CERT_DIR'];

export const tryLoginInProcess: TryLogin = (target, signal) =>
  new Promise<string>((resolve, reject) => {
    const child = spawn(...ownCommand('login-main', () => import.meta.url), {
      argv0: 'rollcall-login',
      env: Object.fromEntries(TRUST_VARIABLES.map((name) => [name, process.env[name]])),
      stdio: ['pipe', 'pipe', 'ignore'],
      signal,
      killSignal: 'SIGKILL',
      timeout: KILL_MS,
    });
    child.once('error', reject);
    const chunks: Buffer[] = [];
    child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.once('close', (status, endedBy) => {
      if (status === 0) resolve(Buffer.concat(chunks).toString());
      else reject(new Error(`the test process exited with ${endedBy ?? `status ${status}`}`));
    });
    child.stdin.on('error', () => undefined);
    // Other processes can read arguments and environments.
    child.stdin.end(JSON.stringify(target));
  }).then((output) => {
    const failure = JSON.parse(output) as string | null;
    if (failure !== null) throw new Error(failure);
  });
