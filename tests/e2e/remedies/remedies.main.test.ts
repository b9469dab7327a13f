/** Blocks real rotations, and lets the test operator clear each with the commands in the JSON. Covers docs/reference/remedies.md. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { blockerAdvice, unverifiedAdvice } from '@rollcall/core/internal/remedies';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, describe, expect, it } from 'vitest';
import { type Child, startChild } from '../harness/child.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { createOperator } from './operator.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '400ms', '--quiet-window', '1s'] });
const agents: Child[] = [];
afterAll(() => Promise.all(agents.map((agent) => agent.kill())));
const WAIT = { withinMs: 90_000, everyMs: 300 };

interface Setup {
  /** Returns settings of the agent, for the directory of its host. */
  readonly settings?: (dir: string) => object;
  readonly importFlags?: readonly string[];
  /** Runs before the rotation starts. */
  readonly cause?: (site: Site) => unknown;
  /** Runs once it has started. */
  readonly afterStart?: (site: Site) => Promise<void>;
}

type Site = Awaited<ReturnType<typeof createSite>>;

/** Creates a secret with its own host. A cron file is written only on request, and the agent searches its directory. */
async function createSite(name: string, { settings, importFlags = [] }: Setup) {
  const { write, addHost, ask, rollcall, agentStatus } = fleet();
  const secret = name.replaceAll('_', '-');
  const host = `${secret}-host`;
  const dir = join(fleet().dir, secret);
  const token = randomBytes(24).toString('hex');
  const cronFile = join(dir, 'etc/crontab');
  mkdirSync(join(dir, 'etc'), { recursive: true });
  writeFileSync(join(dir, 'etc/hosts'), '127.0.0.1 localhost\n');
  const usual = {
    join: write(`${host}.join`, await addHost(host)),
    scan_paths: [join(dir, 'etc')],
    token_files: [{ name: 'app', path: join(dir, 'app'), secret, send_only: true }],
  };
  const configure = (changes: object = {}) => write(`state-${host}.yaml`, JSON.stringify({ ...usual, ...changes }));
  // The agents of the harness ignore `scan_paths`, because they get a variable for it.
  const args = ['agent', 'start', '--state', fleet().stateOf(host), '--config', configure(settings?.(dir))];
  const agent = startChild({
    name: host,
    args,
    recorder: fleet().recorder,
    env: { HOME: dir, ROLLCALL_SCAN_PROCESSES: 'none' },
  });
  agents.push(agent);
  const must = async (...words: string[]) => {
    const ran = await rollcall(...words);
    expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  };
  await must('secret', 'import', secret, '--file', write(`${secret}.value`, token), '--used-by', host, ...importFlags);
  let lastStatus: RotationStatus | undefined;
  const until = (what: string, probe: () => Promise<boolean>) =>
    fleet().waitUntil(`${secret}: ${what}`, probe, { ...WAIT, story: () => JSON.stringify(lastStatus) });
  await until('delivered', async () => secret in (await agentStatus(host)).held);
  const status = async () => {
    lastStatus = await ask<RotationStatus>('GET', `/v1/rotations/${secret}`);
    return lastStatus;
  };
  const listCodes = async () => {
    const { blockers, unverified = [] } = await status();
    return [...blockers, ...unverified].flatMap((one) => ('problem' in one ? [one.code, one.problem] : one.code));
  };
  return {
    ...{ secret, host, dir, token, agent, cronFile, configure, must, status, listCodes, until },
    writeCronFile: () => writeFileSync(cronFile, `0 3 * * * root NODE_TOKEN=${token} /usr/local/bin/report\n`),
  };
}

/** Starts a rotation, and returns once `code` blocks it. */
async function block(code: string, setup: Setup) {
  const site = await createSite(code, setup);
  const { secret } = site;
  const { ask } = fleet();
  if (setup.importFlags === undefined) {
    const risk = { code: 'no_service', who: ['all'], inAdvance: true, reason: 'it is only sent' };
    await ask('POST', `/v1/secrets/${secret}/accept`, risk);
  }
  await setup.cause?.(site);
  await site.must('rotation', 'start', secret, '--auto', 'all');
  await setup.afterStart?.(site);
  await site.until(code, async () => (await site.listCodes()).includes(code));
  const operator = createOperator(fleet(), secret);
  const finding = await operator.find(code);
  if (finding === undefined) throw new Error(`${code} has cleared by itself`);
  return { site, operator, finding };
}

const expectDone = (site: Site) => site.until('done', async () => (await site.status()).rotation.phase === 'done');

/** The findings that `fixes` alone must clear. */
const byFixes: Record<string, Setup> = {
  copy_found: { cause: (site) => site.writeCronFile() },
  no_program: {
    importFlags: ['--use', 'signs', '--lifetime', '1s'],
    settings: () => ({ token_files: [] }),
    cause: (site) => site.writeCronFile(),
  },
};

it('has a case for each code whose remedy needs no repair and no decision', () => {
  const codes = Object.entries({ ...blockerAdvice, ...unverifiedAdvice })
    .filter(([, [, remedy]]) => remedy.kind === 'run' && remedy.repair === undefined)
    .map(([code]) => code);
  expect(codes.sort()).toEqual(Object.keys(byFixes).sort());
});

describe.concurrent('the test operator', () => {
  it.each(Object.entries(byFixes))('clears %s with nothing but `fixes`', async (code, setup) => {
    const { site, operator } = await block(code, setup);
    await operator.followFixes();
    await site.until(`no ${code}`, async () => !(await site.listCodes()).includes(code));
    expect(operator.ran).toEqual(['secret scan', 'service connect']);
    if (code === 'copy_found') {
      await expectDone(site);
      expect(readFileSync(site.cronFile, 'utf8')).toContain(`=${readFileSync(join(site.dir, 'app/send'), 'utf8')} `);
    }
    await site.agent.kill();
  });

  it.each<[string, Setup, (site: Site) => unknown]>([
    [
      'path_missing',
      { settings: (dir) => ({ scan_paths: [join(dir, 'etc'), join(dir, 'typo')] }) },
      (site) => site.configure(),
    ],
    [
      'token_file_parent_missing',
      {
        settings: (dir) => ({
          token_files: [
            { name: 'app', path: join(dir, 'run/app'), secret: 'token-file-parent-missing', send_only: true },
          ],
        }),
      },
      (site) => mkdirSync(join(site.dir, 'run')),
    ],
  ])('clears %s with `fixes` after a repair by hand, and not before', async (code, setup, repair) => {
    const { site, operator, finding } = await block(code, setup);
    expect(finding.remedy).toMatchObject({ kind: 'run', repair: expect.any(String) });
    await operator.followFixes();
    await site.until(code, async () => (await site.listCodes()).includes(code));
    repair(site);
    await operator.followFixes({ hasRepaired: true });
    await expectDone(site);
    await site.agent.kill();
  });

  const suspend = ({ must, host }: Site) => must('host', 'suspend', host);
  /** The suspended host keeps the rotation from finishing before the request. */
  const sendOneRequest = async ({ token, must, host }: Site) => {
    const url = `https://127.0.0.1:${fleet().port}/v1/whoami`;
    await promisify(execFile)('curl', ['-fsk', '-H', `X-Node-Token: ${token}`, url]);
    await must('host', 'resume', host);
  };
  const pause = ({ must, host }: Site) => must('service', 'pause', 'app', '--state', fleet().stateOf(host));

  it.each<[string, string, Setup]>([
    ['host_suspended', 'host resume', { cause: suspend }],
    ['host_offline', 'rotation exclude', { cause: ({ agent }) => agent.kill() }],
    ['service_paused', 'service resume', { cause: pause }],
    ['caller_not_switched', 'rotation accept', { cause: suspend, afterStart: sendOneRequest }],
  ])('leaves %s to a decision, and clears it with the option `%s`', async (code, command, setup) => {
    const { site, operator, finding } = await block(code, setup);
    expect(finding.remedy.kind).toBe('decide');
    expect(finding.remedy.commands.map((one) => one.command)).not.toContain(command);
    await operator.choose(finding, command);
    await expectDone(site);
    await site.agent.kill();
  });
});
