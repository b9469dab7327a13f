import { execFileSync } from 'node:child_process';
import { chownSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findPostgres, startPostgresServer } from '../../../../../tests/e2e/harness/postgres-server.ts';
import { runTool } from '../../../../../tests/e2e/harness/tool.ts';

/** Node reads the machine's CAs only once, so this runs in a new process. */
const PROGRAM = `
  import { createSystemClock } from '@rollcall/protocol/adapters/clock';
  import { createConnect } from './connect.ts';
  import { tryLogin } from './try-login.ts';
  const login = JSON.parse(process.env.LOGIN);
  const ports = { timeoutMs: 60_000, signal: new AbortController().signal, clock: createSystemClock() };
  const connect = (query) =>
    createConnect({ postgres: 'postgresql://x@127.0.0.1:' + login.port + '/postgres?' + query }, ports)({ application: '', login }, async () => {});
  const tries = ['sslmode=verify-full', 'sslrootcert=system', 'sslrootcert=system&sslmode=require'].map(connect);
  const results = await Promise.allSettled([tryLogin({ ...login, tls: 'verified' }, 60_000), ...tries]);
  console.log(JSON.stringify(results.map(({ reason }) => reason?.code ?? reason?.message ?? 'works')));`;

// Skipped where PostgreSQL is not installed.
it.skipIf(!findPostgres(15))(
  'issuer and hosts trust the machine’s CAs, also by sslrootcert=system',
  { timeout: 180_000 },
  async () => {
    const server = await startPostgresServer(15);
    onTestFinished(() => server.stop());
    const cwd = join(server.dir, 'data');
    const key = '-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout server.key';
    const request = `req -x509 ${key} -out server.crt -subj /CN=db -addext subjectAltName=IP:127.0.0.1`;
    execFileSync('openssl', request.split(' '), { cwd, stdio: 'pipe' });
    for (const name of ['server.key', 'server.crt']) chownSync(join(cwd, name), statSync(cwd).uid, statSync(cwd).gid);
    await server.query('alter system set ssl = on');
    await server.restart();

    const password = readFileSync(join(server.dir, 'password'), 'utf8').trim();
    const LOGIN = JSON.stringify({ user: 'postgres', password, host: '127.0.0.1', port: server.port });
    const resultsWith = async (trust: object) => {
      const options = { cwd: import.meta.dirname, env: { LOGIN, ...trust }, withinMs: 90_000 };
      const { code, stdout, stderr } = await runTool(
        process.execPath,
        ['--conditions=rollcall-source', '-e', PROGRAM],
        options,
      );
      expect(code, stderr).toBe(0);
      return JSON.parse(stdout.toString());
    };
    const weak = 'sslrootcert=system needs sslmode=verify-full';
    const untrusted = 'DEPTH_ZERO_SELF_SIGNED_CERT';
    expect(await resultsWith({ SSL_CERT_FILE: join(cwd, 'server.crt') })).toEqual(['works', 'works', 'works', weak]);
    expect(await resultsWith({})).toEqual([untrusted, untrusted, untrusted, weak]);
  },
);
