/** Where Rollcall cannot see, a rotation stops and names the cause. The programs are real Redis, curl and Node. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { RotationReport } from '@rollcall/core/internal/report';
import type { PlanAnswer, RotationStatus } from '@rollcall/protocol';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { root } from './harness/child.ts';
import { freePort } from './harness/fleet.ts';
import { findTool } from './harness/tool.ts';
import { useFleet } from './harness/use-fleet.ts';
import { during } from './harness/wait-until.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });
const run = promisify(execFile);
const children: ChildProcess[] = [];
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

/** A secret with its own host, which has the token file `app`. */
async function setUp(secret: string, settings: object = {}, callers: readonly string[] = []) {
  const { dir, write, addHost, startAgent, ask, waitUntil, rollcall } = fleet();
  const host = `${secret}-host`;
  const path = join(dir, `${secret}-token`);
  const config = {
    join: write(`${host}.join`, await addHost(host)),
    token_files: [{ name: 'app', path, secret, ...settings }],
  };
  const running = startAgent(host, '--config', write(`${host}.yaml`, JSON.stringify(config)));
  onTestFinished(async () => void (await running.kill()));
  await ask('POST', '/v1/secrets', { name: secret, usedBy: [host, ...callers] });
  await waitUntil('the token file exists', () => existsSync(join(path, 'send')));
  const status = () => ask<RotationStatus>('GET', `/v1/rotations/${secret}`);
  const reaches = (phase: string) =>
    waitUntil(`the phase is ${phase}`, async () => (await status()).rotation.phase === phase);
  return {
    path,
    agent: (verb: string) => rollcall('agent', verb, '--state', fleet().stateOf(host)),
    configure: (more: object) =>
      write(`${host}.yaml`, JSON.stringify({ ...config, token_files: [{ ...config.token_files[0], ...more }] })),
    status,
    reaches,
    token: () => readFileSync(join(path, 'send'), 'utf8'),
    rotation: (verb: string, ...args: string[]) => rollcall('rotation', verb, secret, ...args),
    /** Waits until only these items are left, and checks that the rotation stays there while `call` succeeds. */
    async stopsAt(phase: string, items: readonly string[], call = async () => undefined as unknown) {
      const assertStopped = async () => {
        const { rotation, verdict, unverified = [] } = await status();
        expect([rotation.phase, verdict, unverified.map(({ who, code }) => `${who} ${code}`)]).toEqual([
          phase,
          'unverified',
          items,
        ]);
        return true;
      };
      await waitUntil(`${secret} stops in ${phase}`, assertStopped, { refusals: ['AssertionError'] });
      await during(1_500, async () => void (await call()), 200);
      expect((await status()).rotation.phase).toBe(phase);
    },
  };
}

/** Starts the service of the quick start, and returns a function that calls it with curl. */
async function startService(port: number, path: string) {
  children.push(
    spawn(process.execPath, [join(root, 'tests/e2e/services/with-library.ts'), 'api', String(port), path], {
      stdio: 'ignore',
    }),
  );
  await fleet().waitUntil('the service answers', async () => (await fetch(`http://127.0.0.1:${port}/counts`)).ok);
  return (token: string) =>
    run('curl', [
      '-sf',
      '--noproxy',
      '*',
      '-H',
      `@${fleet().write('header', `X-Node-Token: ${token}`)}`,
      `http://127.0.0.1:${port}/nodes`,
    ]);
}

// Skipped if Redis is not installed.
it.skipIf(findTool('redis-server') === undefined)(
  'switches no client of a Redis that nothing probes, until an operator confirms',
  async () => {
    const template = fleet().write('users.tmpl', 'user default on ~* +@all >{{accept}}\n');
    const { path, token, rotation, stopsAt, reaches } = await setUp('redis', { template });
    const port = String(await freePort());
    const flags = ['--bind', '127.0.0.1', '--port', port, '--save', '', '--aclfile', join(path, 'users')];
    children.push(spawn('redis-server', flags, { stdio: 'ignore', cwd: fleet().dir }));
    const redis = async (password: string, ...command: string[]) =>
      (
        await run('redis-cli', ['-p', port, ...command], { env: { ...process.env, REDISCLI_AUTH: password } })
      ).stdout.trim();
    await fleet().waitUntil('Redis answers', async () => (await redis(token(), 'ping')) === 'PONG', {
      refusals: ['Connection refused'],
    });

    await rotation('start', '--auto', 'all');
    await stopsAt('accept', ['redis no_service', 'redis-host/app probe_missing'], async () =>
      expect(await redis(token(), 'ping')).toBe('PONG'),
    );
    const next =
      readFileSync(join(path, 'accept'), 'utf8')
        .split('\n')
        .find((line) => line !== token()) ?? '';
    expect(await redis(next, 'ping')).toContain('NOAUTH');
    expect((await rotation('status')).stdout).toMatch(
      /^redis 1 → 2: accept is unverified\.\n.*app on redis-host.*probe_command/s,
    );
    expect(await fleet().metrics()).toContain('rollcall_rotation_items{secret="redis",verdict="unverified"} 2');
    expect(await rotation('advance')).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/probe_missing.*confirmation_required/s),
    });

    expect(await redis(token(), 'acl', 'setuser', 'default', `>${next}`)).toBe('OK');
    expect((await rotation('advance', '--yes')).code).toBe(0);
    await reaches('observe');
    await fleet().waitUntil('clients have the new token', () => token() === next);
    expect(await redis(token(), 'ping')).toBe('PONG');
    expect((await fleet().rollcall('audit', 'list', '--json')).stdout).toContain('probe_missing redis-host/app');
  },
);

it('goes on once the token file has a probe with the right URL, as advised', async () => {
  const template = fleet().write('list.tmpl', '{{accept}}\n');
  const { path, token, rotation, stopsAt, reaches, agent, configure } = await setUp('listed', { template });
  const port = await freePort();
  const call = await startService(port, path);
  const probeAt = async (at: number) => {
    configure({ probe_url: `http://127.0.0.1:${at}/nodes` });
    expect((await agent('reload')).code).toBe(0);
    await call(token());
    return agent('probe');
  };
  await rotation('start', '--auto', 'all');
  await stopsAt('accept', ['listed no_service', 'listed-host/app probe_missing'], () => call(token()));
  expect(await probeAt(await freePort())).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('service_probe_unanswered'),
  });
  expect((await probeAt(port)).code).toBe(0);
  await reaches('observe');
  await call(token());
});

it('does not lock out the client of a service that reports no usage', async () => {
  const { path, token, rotation, stopsAt } = await setUp('silent');
  const call = await startService(await freePort(), path);
  const old = token();
  await rotation('start', '--auto', 'all');
  await stopsAt('accept', ['silent no_service']);
  await fleet().ask('POST', '/v1/rotations/silent/advance', {});
  await stopsAt('observe', ['silent no_service'], () => call(old));
  expect((await rotation('plan')).stdout).toContain('assumed to only send: app on silent-host');
});

it('names a declared caller, and remembers what an operator has accepted', async () => {
  const { rotation, stopsAt, reaches } = await setUp('declared', {}, ['caller:ci']);
  const open = async () =>
    (await rotation('plan', '--json'))
      .json<PlanAnswer>()
      .unverified.flatMap(({ code, accepted }) => (accepted ? [] : code));
  await fleet().waitUntil('the plan has both items', async () => (await open()).join() === 'no_service,caller_unseen');
  expect((await rotation('accept', 'no_services', '--reason', 'typo')).stderr).toContain('item_unknown');
  expect((await rotation('accept', 'no_service', '--reason', 'only calls the hub')).code).toBe(0);
  await rotation('start', '--auto', 'all');
  await stopsAt('observe', ['declared no_service', 'caller:ci caller_unseen']);
  expect((await rotation('status')).stdout).toMatch(/To decide:\n {2}caller:ci.*but accepted:.*only calls the hub/s);
  await rotation('accept', 'caller_unseen', 'caller:ci', '--reason', 'a hook updates it');
  await reaches('done');

  expect((await rotation('start', '--auto', 'all')).stdout).toContain('2 → 3');
  await reaches('done');
  expect(
    (await fleet().rollcall('audit', 'list', '--action', 'secret.unverified_accepted', '--json')).stdout,
  ).toContain('a hook updates it');
  await rotation('accept', 'caller_unseen', '--undo', '--reason', 'the hook is gone');
  expect(await open()).toEqual(['caller_unseen']);
});

it('keeps naming one of two curl jobs at an address after the other has switched', async () => {
  const port = await freePort();
  const settings = { probe_url: `http://127.0.0.1:${port}/nodes`, socket: join(fleet().dir, 'jobs.sock') };
  const { path, token, rotation, stopsAt, reaches, status } = await setUp('jobs', settings);
  const call = await startService(port, path);
  const old = token();
  await rotation('start', '--auto');
  await reaches('observe');
  await fleet().waitUntil('the phase is proven without the jobs', async () => (await status()).verdict === 'proven');
  const callBoth = async () => void [await call(token()), await call(old)];
  await callBoth();
  // The hub dates a call by its report. Two programs are proven if the old token follows the new one by 3.6 seconds.
  await fleet().waitUntil('the hub knows of both calls', async () => (await status()).oldUses.count);
  await during(4_000, callBoth, 300);
  await callBoth();
  await during(2_500, async () => void (await call(token())), 300);
  await stopsAt('observe', ['jobs-host/app caller_ambiguous'], () => call(token()));
  expect((await status()).callersBehind).toMatchObject([
    { address: '127.0.0.1', userAgent: expect.stringMatching(/^curl/), rule: 'alternated' },
  ]);
  expect((await rotation('accept', 'caller_ambiguous', '--reason', 'checked')).code).toBe(0);
  expect((await rotation('status')).stdout).toMatch(/but accepted:.*Both versions came from curl/s);
});

// Last, because it archives the audit log.
it('reports a rotation to an auditor, who verifies it offline, also after the records were archived', async () => {
  const { ask, dir, rollcall, waitUntil, write } = fleet();
  const port = await freePort();
  const settings = { probe_url: `http://127.0.0.1:${port}/nodes`, socket: join(dir, 'audited.sock') };
  const { path, token, rotation, reaches, status } = await setUp('audited', settings, ['caller:ci']);
  const old = token();
  await startService(port, path);
  await rotation('accept', 'caller_unseen', '--for', 'caller:ci', '--reason', 'a hook updates it');
  await ask('POST', '/v1/rotations', { secret: 'audited', auto: 'to_disable' });
  await reaches('observe');
  await waitUntil(
    'observe ends',
    async () => (await status()).blockers.length === 0 && (await rotation('advance', '--yes')).code === 0,
  );
  await reaches('done');
  expect((await rotation('status')).stdout).toContain(`rollcall rotation report ${(await status()).rotation.id}`);

  const page = (await rotation('report')).stdout;
  const json = await rotation('report', '--json');
  const [leg] = json.json<RotationReport>().legs;
  expect(leg).toMatchObject({ outcome: 'completed', search: { hosts: 1, unsearched: { count: 0 } } });
  expect(leg?.refusals?.rows).toContainEqual(
    expect.objectContaining({ names: ['audited-host/app'], result: 'refused', firstAt: expect.any(String) }),
  );
  expect(page).toMatch(/Accepted in advance.*a hook updates it/);
  for (const value of [old, token()]) expect(page + json.stdout).not.toContain(value);

  const archive = join(dir, 'archive.jsonl');
  expect((await rollcall('audit', 'archive', archive, '--before', '0s')).code).toBe(0);
  expect((await rotation('report')).stderr).toContain('audit_records_archived');
  expect((await rotation('report', '--archive', archive)).stdout).toBe(page);

  const log = write('audit.jsonl', (await rollcall('audit', 'export')).stdout);
  const trust = write('trust.json', JSON.stringify((await ask<{ hubRoot: object }>('GET', '/v1/status')).hubRoot));
  const verify = (text: string) =>
    rollcall('audit', 'verify', log, '--archive', archive, '--hub-root-file', trust, '--report', write('report', text));
  for (const text of [page, json.stdout])
    expect((await verify(`\ufeff${text.replaceAll('\n', '\r\n')}`)).stdout).toContain('The report of audited');
  expect(await verify(page.replace(/.*a hook updates it.*\n/, ''))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('audit_report_differs'),
  });
});
