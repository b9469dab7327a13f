/** The single executable, away from the repository. Code that loads a file or package at run time fails here. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { version } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../harness/fleet.ts';
import { openSession } from '../harness/session.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { linkReleaseFiles } from './release-files.ts';
import { expectRotation, serviceOfTheClone } from './use-command.ts';

const execute = promisify(execFile);
const daemons: ChildProcess[] = [];
let dir: string;
let executable: string;
let log = '';

// Skipped on other systems, because the executable is built only for Linux.
describe.skipIf(process.platform !== 'linux')('the single executable', () => {
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    executable = join(dir, `rollcall-linux-${process.arch}`);
    await linkReleaseFiles(dir);
  }, 300_000);
  afterAll(async () => {
    await Promise.all(daemons.filter((child) => child.kill()).map((child) => once(child, 'exit')));
    rmSync(dir, { recursive: true });
  });

  it('comes with checksums, and an SBOM of only the shipped packages', async () => {
    await execute('sha256sum', ['--check', '--strict', 'SHA256SUMS'], { cwd: dir });
    const sbom = JSON.parse(readFileSync(`${executable}.cdx.json`, 'utf8')) as { components: { name: string }[] };
    const names = sbom.components.map(({ name }) => name);
    expect(names).toEqual(
      expect.arrayContaining(['node', 'fastify', 'find-my-way', 'pg', 'preact', '@peculiar/asn1-x509']),
    );
    expect(names).toEqual(expect.arrayContaining(['@aws-sdk/client-kms', 'google-auth-library', 'jose', 'ws']));
    expect(readFileSync(join(dir, 'LICENSES.txt'), 'utf8')).toMatch(/==== data-uri-to-buffer .*\n[^=]*Copyright/);
    expect(names).toEqual(expect.arrayContaining(['@dagrejs/dagre', '@dagrejs/graphlib']));
    expect(names).not.toContain('vitest');
  });

  it('ignores NODE_OPTIONS', async () => {
    const env = { NODE_OPTIONS: '--no-such-option' };
    await expect(execute(process.execPath, ['-e', '0'], { env })).rejects.toThrow('NODE_OPTIONS');
    expect((await execute(executable, ['--version'], { env })).stdout).toBe(`${version}\n`);
  });

  it('rotates a token under traffic', async () => {
    await expectRotation(executable, serviceOfTheClone);
  });

  it('contains the PostgreSQL driver', async () => {
    const database = `postgres://rollcall@127.0.0.1:${await freePort()}/rollcall`;
    await expect(run(`hub init --dir pg --database ${database}`)).rejects.toThrow('ECONNREFUSED');
  });

  it.for(['aws-sm://fleet', 'gcp-sm://projects/p/secrets/fleet'])(
    'contains the credential library for %s',
    async (store, t) => {
      let received = '';
      const server = createServer((request, response) => {
        request.on('data', (chunk) => {
          received += chunk;
        });
        request.on('end', () => response.writeHead(400).end());
      });
      const port = await freePort();
      await once(server.listen(port, '127.0.0.1'), 'listening');
      t.onTestFinished(() => void server.close());
      const url = `http://127.0.0.1:${port}`;
      const file = join(dir, 'identity');
      const account = { type: 'external_account', audience: 'a', subject_token_type: 'jwt', token_url: url };
      writeFileSync(file, 'dummy-identity');
      writeFileSync(`${file}.json`, JSON.stringify({ ...account, credential_source: { file } }));
      const env = {
        ...options().env,
        AWS_EC2_METADATA_DISABLED: 'true',
        AWS_ENDPOINT_URL: url,
        AWS_REGION: 'us-east-1',
        AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/dummy',
        AWS_WEB_IDENTITY_TOKEN_FILE: file,
        METADATA_SERVER_DETECTION: 'none',
        CLOUDSDK_API_ENDPOINT_OVERRIDES_SECRETMANAGER: url,
        GOOGLE_APPLICATION_CREDENTIALS: `${file}.json`,
      };
      const failure = await execute(executable, ['secret', 'import', 'fleet', '--store', store], {
        cwd: dir,
        env,
      }).catch(String);
      expect(received, JSON.stringify(failure)).toContain('dummy-identity');
    },
  );

  it('serves the dashboard, and contains the OpenID client', async () => {
    writeFileSync(join(dir, 'client-secret'), 'secret', { mode: 0o600 });
    const oidc = `--oidc-issuer http://127.0.0.1:${await freePort()} --oidc-client-id rollcall --oidc-roles sre=viewer`;
    await run('hub init --dir web --listen 127.0.0.1:0');
    start(`hub start --dir web --dashboard 127.0.0.1:0 ${oidc} --oidc-client-secret-file client-secret`);
    await waitForFile('web/operator.sock');
    await waitFor('hub status --hub unix:web/operator.sock', 'dashboard');
    const link = (await run('dashboard --hub unix:web/operator.sock')).trim();
    const [, script = ''] = /<script [^>]*src="([^"]+)"/.exec(await (await fetch(link)).text()) ?? [];
    expect((await fetch(new URL(script, link))).headers.get('content-type')).toContain('javascript');
    expect((await fetch(new URL('/v1/hosts', link), { headers: await openSession(link) })).status).toBe(200);
    await fetch(new URL('/v1/oidc/start', link));
    await expect.poll(() => log).toContain('"reason":"ECONNREFUSED"');
  });

  it('encrypts a burst of challenges on another thread', async () => {
    const port = await freePort();
    await run(`hub init --dir burst --listen 127.0.0.1:${port}`);
    start('hub start --dir burst --metrics 127.0.0.1:0');
    await waitForFile('burst/operator.sock');
    await waitFor('hub status --hub unix:burst/operator.sock', 'version');
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    let responses = '';
    socket.on('data', (chunk) => {
      responses += chunk;
    });
    const requests = Array.from({ length: 20 }, (_, at) => {
      const body = JSON.stringify({ host: `web-${at}`, purpose: 'certificate', suite: 'x-wing' });
      return `POST /v1/challenge HTTP/1.1\r\nhost: hub\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
    });
    socket.write(requests.join(''));
    await waitUntil('all have a challenge', () => responses.match(/"enc"/g)?.length === 20, { story: () => responses });
    socket.destroy();
    const threads = globSync(`/proc/${daemons.at(-1)?.pid}/task/*/comm`).map((path) => readFileSync(path, 'utf8'));
    expect(threads).toContain('challenges\n');
    expect(log).not.toContain('the worker thread for challenges failed');
  });

  it('runs a hub and an agent, which still scans after its file was moved', async () => {
    writeFileSync(join(dir, 'job.env'), 'TOKEN=a-token-that-a-forgotten-job-still-has\n');
    await run(`hub init --dir hub --listen 127.0.0.1:${await freePort()}`);
    start('hub start --dir hub --heartbeat 300ms --metrics 127.0.0.1:0');
    await waitForFile('hub/operator.sock');
    await waitFor('hub status', 'version');
    await run('secret import fleet-token --env-file job.env --variable TOKEN');
    writeFileSync(join(dir, 'join-token'), await run('host add web-1'));
    start(`agent start --state agent --join join-token --scan-paths ${dir}/job.env --scan-processes none`);
    await waitForFile('agent/agent.sock');
    await waitFor('agent status --state agent', 'fleet-token');

    renameSync(executable, join(dir, 'moved'));
    executable = join(dir, 'moved');
    const found = { code: 3, stdout: expect.stringContaining('job.env') };
    await expect(run('secret scan fleet-token --json')).rejects.toMatchObject(found);
  });
});

function options() {
  return { cwd: dir, env: { HOME: dir, ROLLCALL_HUB: 'unix:hub/operator.sock' } };
}

async function run(command: string): Promise<string> {
  return (await execute(executable, command.split(' '), options())).stdout;
}

function start(command: string): void {
  const child = spawn(executable, command.split(' '), options());
  child.stderr.on('data', (chunk: Buffer) => {
    log += chunk.toString();
  });
  daemons.push(child);
}

async function waitForFile(path: string): Promise<void> {
  await waitUntil(`${path} exists`, () => existsSync(join(dir, path)), { story: () => log });
}

async function waitFor(command: string, text: string): Promise<void> {
  const prints = async () => (await run(command)).includes(text);
  await waitUntil(`\`${command}\` prints ${text}`, prints, { everyMs: 1_000, story: () => log });
}
