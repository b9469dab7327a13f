/** The check of one server, inside the agent's real loop of services. Only the server, the disk and the clock are fakes. */
import type { JsonObject } from '@rollcall/core/json';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import type { ServiceReport, TokenFileConfig } from '@rollcall/protocol';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { CheckPorts } from '../checks/check-ports.ts';
import { describeServer } from '../checks/checked-server.ts';
import { seededRandom } from '../fleet.fixture.ts';
import { dropOf, dropping, holding, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import { tokenFileConfig } from '../token-files/token-file.fixture.ts';
import { createServices, type Services } from './services.ts';

const PATH = '/etc/hostd/token';
const HEARTBEAT_MS = 10_000;
const HOUR_MS = 3_600_000;
const CHECK: CheckConfig = { name: 'hostd-check', secret: 'api', command: 'ping', tokenFiles: [PATH] };
const UNIT = { unit: 'hostd.service' };
const METRIC = { metricsUrl: 'http://127.0.0.1:7070/metrics', usageMetric: 'secondary_total' };
const PLAIN_FILE = tokenFileConfig(PATH, { secret: 'api', inPlace: true });
const FILE_WITH_SECONDARY: TokenFileConfig = { ...PLAIN_FILE, secondary: { kind: 'file', path: `${PATH}.2` } };

const IDLE = tokenRevision(1, [1]);
const ACCEPT = tokenRevision(2, [2, 1], 1);
const SWITCH = tokenRevision(3, [2, 1], 2);
const DISABLE = dropping(tokenRevision(4, [2]), 1);
const DONE = dropping(tokenRevision(5, [2]), 1);
const REVERTING = tokenRevision(4, [2, 1], 1);
const WITHDRAWING = dropping(tokenRevision(5, [1]), 2);

interface Server {
  /** The primary token, and then the secondary. */
  versions: readonly number[];
  isDown: boolean;
  acceptsAnything: boolean;
  /** The requests with the secondary token. As in many programs, the page lacks the series while this is 0. */
  counter: number;
  isCounting: boolean;
  isPageDown: boolean;
  run: string;
  restarts: number;
  /** Not even a restart loads the files. */
  keepsVersions: boolean;
  /** Called after each request that the server has accepted. */
  onAccepted?: () => void;
}

function createHost(file: TokenFileConfig, settings: Partial<CheckConfig> = UNIT) {
  const clock = new FakeClock();
  const random = seededRandom('checks');
  const server: Server = {
    ...{ versions: [1], isDown: false, acceptsAnything: false, run: 'first' },
    ...{ counter: 0, isCounting: true, isPageDown: false, restarts: 0, keepsVersions: false },
  };
  const logged: unknown[] = [];
  const record = (...line: unknown[]) => void logged.push(line);
  let sent: string[] = [];
  let stored: JsonObject | undefined;
  let held = IDLE;
  let loadedRevision = 0;
  let pause: object = {};
  let services: Services;
  let stop = async (): Promise<void> => {};

  const checks: CheckPorts = {
    async run(_check, value) {
      const version = [1, 2, 3].find((one) => tokenText(one) === value);
      const isAccepted = !server.isDown && (server.acceptsAnything || server.versions.includes(version ?? 0));
      sent.push(`${isAccepted ? '' : '!'}${version ?? 'random'}`);
      if (isAccepted && server.isCounting && version !== server.versions[0]) server.counter += 1;
      if (isAccepted) server.onAccepted?.();
      return { kind: 'exited', status: isAccepted ? 0 : 22 };
    },
    readMetric: async () =>
      server.isPageDown
        ? { kind: 'failed', cause: 'status 503' }
        : { kind: 'read', value: server.counter || undefined },
    currentRunOf: async () => server.run,
    async restart() {
      server.restarts += 1;
      if (!server.keepsVersions) server.versions = [held.send];
      return undefined;
    },
  };

  function start(changes: Partial<CheckConfig>): void {
    const ports = {
      ...{ clock, random, checks, log: { debug: record, info: record, warn: record, error: record } },
      tokenFiles: () => [
        { name: file.name, path: PATH, secret: 'api', state: 'reloaded', revision: loadedRevision, ...pause },
      ],
      store: async (next: JsonObject) => {
        stored = structuredClone(next);
      },
    };
    services = createServices(ports as never, [file], stored, [{ ...CHECK, ...settings, ...changes }]);
    services.hold(holding([held]));
    const ending = new AbortController();
    const running = services.run(ending.signal);
    stop = () => {
      ending.abort();
      return running;
    };
  }

  const host = {
    server,
    logged,
    stored: () => stored,
    report: () => services.reports.take().services?.[0] as ServiceReport,
    status: () => services.status()[0],
    probe: async () => (await services.probe())[0],
    /** Returns the values that the command has sent since the last call. `!` marks a failed run. */
    takeSent(): string {
      const text = sent.join(' ');
      sent = [];
      return text;
    },
    /** Lets time pass with regular heartbeats, and returns what the command has sent. */
    async wait(ms = 3 * HEARTBEAT_MS): Promise<string> {
      for (let passedMs = 0; passedMs < ms; passedMs += HEARTBEAT_MS) {
        services.reports.taken(services.reports.take());
        await clock.advance(Math.min(HEARTBEAT_MS, ms));
      }
      return host.takeSent();
    },
    setPaused(isPaused: boolean): void {
      pause = isPaused ? { state: 'drifted', pausedAs: 'hostd.service' } : {};
    },
    setUrgent: (...names: string[]) => services.setUrgent?.(names),
    failReload(): void {
      loadedRevision = held.revision;
      pause = { state: 'unreloaded' };
    },
    assign(assignment: Assignment): void {
      held = assignment;
      services.hold(holding([held]));
    },
    /** Reports the file as reloaded. By default, the server then accepts what its files contain. */
    reload(versions?: readonly number[]): void {
      const others = file.secondary ? held.accept.map(({ version }) => version) : [];
      server.versions = versions ?? [...new Set([held.send, ...others])];
      loadedRevision = held.revision;
    },
    enter(assignment: Assignment, versions?: readonly number[], waitMs?: number): Promise<string> {
      host.assign(assignment);
      host.reload(versions);
      return host.wait(waitMs);
    },
    async enterEach(...assignments: Assignment[]): Promise<string[]> {
      const all: string[] = [];
      for (const assignment of assignments) all.push(await host.enter(assignment));
      return all;
    },
    async restartAgent(changes: Partial<CheckConfig> = {}, kept = (state?: JsonObject) => state): Promise<void> {
      await stop();
      stored = kept(stored);
      start(changes);
    },
  };
  start({});
  onTestFinished(() => stop());
  return host;
}

describe('the check of a paused program', () => {
  it('sends nothing, even for an operator or a counter, and tests the server again after the pause', async () => {
    const host = createHost(FILE_WITH_SECONDARY, { ...UNIT, ...METRIC });
    await host.enterEach(IDLE, ACCEPT);
    host.setPaused(true);
    host.server.run = 'restarted by hand';
    expect(await host.wait(HOUR_MS)).toBe('');
    await host.restartAgent();
    expect(await host.probe()).toMatchObject({ problem: 'service_paused', detail: 'hostd.service' });
    expect([await host.wait(), host.status()?.problem, host.report().probe]).toEqual(['', 'service_paused', null]);
    host.setPaused(false);
    expect(await host.wait()).toMatch(/^1 2/);
    expect(host.status()).toMatchObject({ passed: true, problem: null });
  });
});

describe('a server that still accepts the old version after its reload', () => {
  const reload = { by: 'unit', unit: UNIT.unit, timeoutMs: 1_000 } as const;
  const LEAK = tokenRevision(2, [2]);

  async function leak(file: TokenFileConfig = { ...FILE_WITH_SECONDARY, reload }) {
    const host = createHost(file);
    await host.enter(IDLE);
    await host.enter(LEAK, [1], HOUR_MS);
    return host;
  }

  it('restarts only after the deadline, and is then tested again', async () => {
    const host = await leak();
    expect(host.server.restarts).toBe(0);
    host.setUrgent(CHECK.name);
    await host.wait();
    expect([host.server.restarts, host.status()?.passed]).toEqual([1, true]);
    expect(host.report().probe).toMatchObject({ accepts: [2], refuses: [1] });
  });

  it('restarts once, even if that does not help and the assignment changes', async () => {
    const host = await leak();
    host.server.keepsVersions = true;
    host.setUrgent(CHECK.name);
    await host.wait(HOUR_MS);
    await host.enter(tokenRevision(3, [2]), [1], HOUR_MS);
    expect([host.server.restarts, host.status()?.problem]).toEqual([1, 'check_failed']);
  });

  it.each([
    [[1], 1],
    [[2], 0],
  ])('and whose reload fails, while it accepts %j, restarts %i times', async (versions, restarts) => {
    const host = createHost({ ...FILE_WITH_SECONDARY, reload });
    await host.enter(IDLE);
    host.assign(LEAK);
    host.failReload();
    host.server.versions = versions;
    host.setUrgent(FILE_WITH_SECONDARY.name);
    await host.wait(HOUR_MS);
    expect(host.server.restarts).toBe(restarts);
  });

  it('does not restart if an operator has reloaded it since the last test', async () => {
    const host = await leak();
    host.reload();
    host.setUrgent(CHECK.name);
    await host.wait();
    expect(host.server.restarts).toBe(0);
  });

  it('restarts later if the server does not answer at the deadline', async () => {
    const host = await leak();
    host.server.isDown = true;
    host.setUrgent(CHECK.name);
    await host.wait();
    expect(host.server.restarts).toBe(0);
    host.server.isDown = false;
    await host.wait(120_000);
    expect(host.server.restarts).toBe(1);
  });

  it('does not restart during a pause, but afterwards', async () => {
    const host = await leak();
    host.setPaused(true);
    host.setUrgent(CHECK.name);
    await host.wait(HOUR_MS);
    expect(host.server.restarts).toBe(0);
    host.setPaused(false);
    await host.wait();
    expect(host.server.restarts).toBe(1);
  });

  it('does not restart a unit without a secondary, which may be only a client', async () => {
    const host = await leak({ ...PLAIN_FILE, reload });
    host.setUrgent(CHECK.name);
    await host.wait(HOUR_MS);
    expect(host.server.restarts).toBe(0);
  });
});

describe('the values that a check sends', () => {
  it('include two rejected ones in a rotation with a secondary', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    const sent = await host.enterEach(IDLE, ACCEPT, SWITCH, DISABLE, DONE);
    expect(sent).toEqual(['1', '1 2 !random 1', '2 1 2', '2 !1 2', '2']);
    expect(host.report().probe).toMatchObject({ revision: 5, accepts: [2], refuses: [1], randomRefused: true });
    expect(host.logged).toEqual([]);
  });

  it('include two rejected ones in a rotation of a server with one version', async () => {
    const sent = await createHost(PLAIN_FILE).enterEach(IDLE, ACCEPT, SWITCH, DISABLE, DONE);
    expect(sent).toEqual(['1', '1 !2 1', '2', '2 !1 2', '2']);
  });

  it('include two rejected ones in a rotation that is rolled back', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    const sent = await host.enterEach(ACCEPT, SWITCH, REVERTING, WITHDRAWING);
    expect(sent).toEqual(['1 2 !random 1', '2 1 2', '1 2 1', '1 !2 1']);
    expect(host.report().probe).toMatchObject({ accepts: [1], refuses: [2] });
  });

  it('include a new random value in the next rotation, and no version from the last one', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enterEach(ACCEPT, SWITCH, DISABLE);
    const next = [
      dropping(tokenRevision(5, [3, 2], 2), 1),
      dropping(tokenRevision(6, [3, 2], 3), 1),
      dropping(tokenRevision(7, [3]), 2, 1),
    ];
    expect(await host.enterEach(...next)).toEqual(['2 3 !random 2', '3 2 3', '3 !2 3']);
  });

  it('include only the newest retired version if the check is new', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(dropping(tokenRevision(7, [3]), 2, 1));
    await host.restartAgent({}, () => undefined);
    expect(await host.wait()).toBe('3 !2 3');
  });

  it('include a leaked version that the hub no longer lists, until the server has rejected it', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(IDLE);
    await host.enter(tokenRevision(2, [2]), [2, 1]);
    expect(host.status()).toMatchObject({ passed: false, problem: 'check_failed' });
    expect(await host.enterEach(tokenRevision(3, [2]), tokenRevision(4, [2]))).toEqual(['2 !1 2', '2']);
  });

  it('cannot include a leaked version after a restart of the agent, so a server that accepted it does not pass', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(IDLE);
    await host.enter(tokenRevision(2, [2]), [2, 1]);
    await host.restartAgent();
    await host.wait(HOUR_MS);
    expect(await host.probe()).toMatchObject({
      problem: 'check_inconclusive',
      detail: expect.stringContaining('version 1'),
    });
  });

  it('include the new version when an operator asks, if the server has lost the one that passed', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(ACCEPT, [1]);
    host.reload([2]);
    expect(await host.probe()).toMatchObject({ problem: 'check_failed', probes: [{ accepts: [2], refuses: [1] }] });
  });

  it('do not show two versions if the server accepts one before its switch, and the other afterwards', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(ACCEPT, [1]);
    await host.enter(SWITCH, [1], 2_000);
    host.reload([2]);
    await host.wait();
    expect([host.status()?.passed, host.report().check]).toEqual([true, 'one_version']);
  });

  it('do not show two versions if the server switches between two requests of the same test', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(ACCEPT, [1]);
    host.server.onAccepted = () => (host.server.versions = [2]);
    const sent = await host.enter(SWITCH, [1]);
    expect([host.status()?.passed, host.report().check, host.logged]).toEqual([true, 'one_version', []]);
    expect(sent).toBe('!2 1 2 !1 2');
  });

  it('are sent three times before a server with one version is reported to reject the new one', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(ACCEPT, [1]);
    await host.enter(SWITCH, [1], 10_000);
    expect(host.report().probe).toBeNull();
    await host.wait();
    expect(host.report().probe).toMatchObject({ accepts: [1], refuses: [2] });
  });

  it('include a wrong value and the new version again when an operator asks', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT);
    expect([await host.probe(), host.takeSent()]).toMatchObject([{ problem: null }, '1 2 !random 1']);
    host.reload([1]);
    expect([await host.probe(), host.takeSent()]).toMatchObject([{ problem: 'check_failed' }, '1 !2 1']);
  });

  it('are only the current one for a health check', async () => {
    const host = createHost(PLAIN_FILE, { healthOnly: true });
    host.server.acceptsAnything = true;
    expect(await host.enterEach(ACCEPT, SWITCH, DISABLE)).toEqual(['1', '2', '2']);
    expect(host.report()).toMatchObject({ check: 'health', probe: { accepts: [], refuses: [], randomRefused: false } });
    expect(host.status()).toMatchObject({ passed: true, problem: null });
  });

  it.each([
    ['between rotations', IDLE],
    ['in accept', ACCEPT],
    ['in the quiet window', SWITCH],
    ['in disable', DISABLE],
  ])('are not repeated %s', async (_when, assignment) => {
    const host = createHost(FILE_WITH_SECONDARY, { ...UNIT, ...METRIC });
    expect(await host.enter(assignment)).not.toBe('');
    expect(await host.wait(HOUR_MS)).toBe('');
  });

  it('wait until the program has loaded the assignment', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(IDLE);
    host.assign(ACCEPT);
    expect([await host.wait(), host.report().probe]).toEqual(['', null]);
    expect([await host.probe(), host.takeSent()]).toMatchObject([{ problem: 'token_file_missing' }, '']);
    host.reload();
    await host.wait();
    expect(host.report().probe).toMatchObject({ revision: 2, accepts: [2, 1] });
  });

  it('are none after the host has lost the secret', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(IDLE);
    expect([await host.enter(dropOf(2)), host.report().probe]).toEqual(['', null]);
  });
});

describe('the coverage of a check', () => {
  it.each([
    ['two_versions', 'accepts both versions without a secondary', [1, 2]],
    ['one_version', 'rejects the new version', [1]],
  ])('is %s if the server %s', async (check, _what, versions) => {
    const host = createHost(PLAIN_FILE);
    expect(host.report().check).toBe('one_version');
    await host.enter(ACCEPT, versions);
    expect([host.report().check, host.status()?.passed]).toEqual([check, true]);
    expect([await host.enter(SWITCH), host.report().check]).toEqual(['2', check]);
  });

  it('depends only on the secondary and the front of its own server and secret', () => {
    const front = tokenFileConfig('/run/hostd', { name: 'hostd', secret: 'api', run: 'proxy' });
    const own = [FILE_WITH_SECONDARY, front];
    const ofOthers = [
      { ...FILE_WITH_SECONDARY, path: '/etc/other' },
      { ...front, name: 'other' },
      ...own.map((file) => ({ ...file, secret: 'other' })),
    ];
    expect(describeServer(CHECK, own)).toMatchObject({ hasSecondary: true, isBehindFront: true });
    expect(describeServer(CHECK, ofOthers)).toMatchObject({ hasSecondary: false, isBehindFront: false });
  });
});

describe('a failed check', () => {
  it('is not reported if the second attempt passes', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    expect(await host.enter(ACCEPT, [1], 2_500)).toBe('1 !2 1');
    expect([host.report().probe, host.status()?.passed]).toEqual([null, null]);
    host.reload();
    expect([await host.wait(), host.status()?.passed, host.logged]).toEqual(['1 2 1', true, []]);
  });

  it('stops after three attempts if the server rejects a version that it needs', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    expect(await host.enter(ACCEPT, [1], HOUR_MS)).toBe('1 !2 1 1 !2 1 1 !2 1');
    expect(host.report().probe).toMatchObject({ accepts: [1], refuses: [2] });
    // With a problem, the hub would ignore the probe, and begin no rollback.
    expect(host.report()).not.toHaveProperty('problem');
    expect(host.status()).toMatchObject({
      problem: 'check_failed',
      detail: 'the server accepts version 1, and rejects version 2',
    });
    expect(host.logged).toHaveLength(1);
  });

  it('shows that a server has kept the old version after the switch', async () => {
    const host = createHost(PLAIN_FILE);
    await host.enter(ACCEPT);
    expect(await host.enter(SWITCH, [1], HOUR_MS)).toBe('!2 1 !2 1 !2 1 !2 1 !2 1 !2 1');
    expect(host.report().probe).toMatchObject({ accepts: [1], refuses: [2] });
  });

  it('runs again after a restart of the unit, and when an operator asks', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT, [1], 120_000);
    expect([await host.probe(), host.takeSent()]).toMatchObject([{ problem: 'check_failed' }, '1 !2 1']);
    await host.wait(120_000);
    host.reload();
    expect(await host.wait(HOUR_MS)).toBe('');
    host.server.run = 'second';
    expect([await host.wait(), host.status()?.passed]).toEqual(['1 2 1', true]);
  });

  it('sends nothing more, and keeps reporting the failure, while the unit restarts in a loop', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT, [1], 120_000);
    for (let run = 0; run < 20; run += 1) {
      host.server.run = `crash ${run}`;
      expect([await host.wait(5_000), host.status()?.problem]).toEqual(['', 'check_failed']);
    }
    expect(await host.wait(HOUR_MS)).toBe('1 !2 1');
  });

  it('reports an outage as inconclusive, retries ever more rarely, and passes afterwards', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    host.server.isDown = true;
    expect(await host.enter(ACCEPT, undefined, HOUR_MS)).toBe('!1 !2 !1 !2 !1 !2 !1 !1 !1 !1 !1');
    expect(host.report()).toMatchObject({ probe: null, problem: 'check_inconclusive' });
    host.server.isDown = false;
    expect([await host.wait(HOUR_MS), host.status()?.passed]).toEqual(['1 2 !random 1', true]);
  });

  it('does not mistake an outage for the rejection of the old version', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enterEach(ACCEPT, SWITCH);
    host.server.isDown = true;
    await host.enter(DISABLE, [2, 1]);
    expect(host.report().probe).toBeNull();
    host.server.isDown = false;
    await host.wait(120_000);
    expect([host.report().probe, host.status()?.passed]).toMatchObject([{ accepts: [2, 1], refuses: [] }, false]);
    host.reload();
    await host.wait(HOUR_MS);
    expect([host.report().probe, host.status()?.passed]).toMatchObject([{ accepts: [2], refuses: [1] }, true]);
  });

  it('reports a server that accepts a random value, until it rejects one', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    host.server.acceptsAnything = true;
    await host.enter(ACCEPT);
    expect([host.report().probe?.randomRefused, host.status()?.passed]).toEqual([false, false]);
    host.server.acceptsAnything = false;
    await host.wait(120_000);
    expect([host.report().probe?.randomRefused, host.status()?.passed]).toEqual([true, true]);
  });

  it('reveals neither a token nor the command', async () => {
    const host = createHost(FILE_WITH_SECONDARY, { command: 'log-in --password other-secret' });
    await host.enter(ACCEPT, [1]);
    const shown = JSON.stringify([host.report(), host.status(), await host.probe(), host.stored(), host.logged]);
    expect(shown).toContain('check_failed');
    for (const secret of [tokenText(1), tokenText(2), 'other-secret']) expect(shown).not.toContain(secret);
  });
});

describe('after a restart of the agent, a check', () => {
  it('reports its result, and sends nothing again', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT);
    await host.restartAgent();
    expect(host.report().probe).toMatchObject({ revision: 2, accepts: [2, 1], randomRefused: true });
    expect([await host.wait(), await host.enter(SWITCH)]).toEqual(['', '2 1 2']);
  });

  it('gets no further attempts', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT, [1], 120_000);
    await host.restartAgent();
    expect([await host.wait(HOUR_MS), host.status()?.problem]).toEqual(['', 'check_failed']);
  });

  it('runs again after a restart of the unit, although it has no attempts left', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT, [1], 120_000);
    await host.restartAgent();
    await host.wait();
    host.reload();
    host.server.run = 'second';
    expect([await host.wait(), host.status()?.passed]).toEqual(['1 2 1', true]);
  });

  it('starts over if its command has changed', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT);
    await host.restartAgent({ command: 'another' });
    expect([host.report().probe, await host.wait()]).toEqual([null, '1 2 !random 1']);
  });

  it('starts over if its stored result is damaged', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(ACCEPT);
    await host.restartAgent({}, (state) => JSON.parse(JSON.stringify(state).replace('"passed"', '7')) as JsonObject);
    expect([host.report().probe, await host.wait()]).toEqual([null, '1 2 !random 1']);
  });
});

describe('the usage metric', () => {
  const usesOfOld = (count: number) => [{ version: 1, count }];

  async function reachQuietWindow(settings: Partial<CheckConfig> = UNIT) {
    const host = createHost(FILE_WITH_SECONDARY, { ...settings, ...METRIC });
    await host.enter(ACCEPT);
    // The last request with version 1 proves that the counter counts the secondary.
    expect(await host.enter(SWITCH)).toBe('2 1 2 1');
    const { counter, uses } = host.report().usage ?? expect.unreachable();
    expect(uses).toEqual(usesOfOld(0));
    return { host, counter };
  }

  it('is not reported without the setting', async () => {
    const host = createHost(FILE_WITH_SECONDARY);
    await host.enter(SWITCH);
    expect([host.report().usage, host.status()?.reports]).toEqual([null, false]);
  });

  it('counts the requests of callers, and none of the check', async () => {
    const { host, counter } = await reachQuietWindow();
    host.server.counter += 3;
    await host.wait();
    expect(host.report().usage).toMatchObject({ counter, uses: usesOfOld(3) });
  });

  it('stays at zero when an operator runs the check in the quiet window', async () => {
    const { host, counter } = await reachQuietWindow();
    expect(await host.probe()).toMatchObject({ problem: null, probes: [{ passed: true }] });
    expect(await host.wait()).toBe('2 !random 2');
    expect(host.report().usage).toMatchObject({ counter, uses: usesOfOld(0) });
  });

  it('counts the new version under another id in a rollback', async () => {
    const { host, counter } = await reachQuietWindow();
    await host.enter(REVERTING);
    expect(host.report().usage?.uses).toEqual([{ version: 2, count: 0 }]);
    expect(host.report().usage?.counter).not.toBe(counter);
  });

  it('reports no count until the server has accepted the old version as its secondary', async () => {
    const host = createHost(FILE_WITH_SECONDARY, { ...UNIT, ...METRIC });
    await host.enter(ACCEPT);
    await host.enter(SWITCH, [2]);
    expect(host.report().usage?.uses).toEqual([]);
  });

  it('reports no count while the server still has the old version as its primary', async () => {
    const host = createHost(FILE_WITH_SECONDARY, { ...UNIT, ...METRIC });
    await host.enter(ACCEPT);
    await host.enter(SWITCH, [1, 2], 60_000);
    expect(host.report()).toMatchObject({ problem: 'usage_metric_unusable', usage: { uses: [] } });
    host.reload();
    await host.wait(120_000);
    expect([host.report().usage?.uses, host.status()?.problem]).toEqual([usesOfOld(0), null]);
  });

  it('is unusable if the page never has the series', async () => {
    const host = createHost(FILE_WITH_SECONDARY, { ...UNIT, ...METRIC });
    host.server.isCounting = false;
    await host.enter(SWITCH, undefined, 60_000);
    expect(host.status()).toMatchObject({ reports: false, detail: 'the metrics page has no such series' });
    expect(host.report().usage?.uses).toEqual([]);
  });

  it.each<[string, Partial<Server>]>([
    ['the counter has fallen', { counter: 1 }],
    ['the series has vanished', { counter: 0 }],
    ['the unit has restarted, even with a higher counter', { run: 'second', counter: 50 }],
  ])('begins a new count after %s', async (_what, changes) => {
    const { host, counter } = await reachQuietWindow();
    Object.assign(host.server, changes);
    expect(await host.wait()).toBe('1');
    expect(host.report().usage?.uses).toEqual(usesOfOld(0));
    expect(host.report().usage?.counter).not.toBe(counter);
  });

  it('reports no count after a failed scrape, and a problem after three', async () => {
    const { host } = await reachQuietWindow();
    host.server.isPageDown = true;
    await host.wait(HEARTBEAT_MS);
    expect([host.report().usage?.uses, host.report().problem]).toEqual([[], undefined]);
    expect(await host.wait(2 * HEARTBEAT_MS)).toBe('');
    expect(host.status()).toMatchObject({ problem: 'usage_metric_unusable', detail: 'status 503' });
  });

  type Host = ReturnType<typeof createHost>;
  const interruptions: [string, (host: Host) => Promise<unknown>][] = [
    [
      'failed scrapes',
      async (host) => {
        host.server.isPageDown = true;
        await host.wait();
        host.server.isPageDown = false;
      },
    ],
    ['a restart of the agent', (host) => host.restartAgent()],
  ];

  it.each(interruptions)('includes the requests during %s if the unit has kept running', async (_what, interrupt) => {
    const { host, counter } = await reachQuietWindow();
    await interrupt(host);
    host.server.counter += 2;
    expect(await host.wait()).toBe('');
    expect(host.report().usage).toMatchObject({ counter, uses: usesOfOld(2) });
  });

  it.each(interruptions)('begins a new count after %s if no unit would show a restart', async (_what, interrupt) => {
    const { host, counter } = await reachQuietWindow({});
    await interrupt(host);
    await host.wait();
    expect(host.report().usage?.uses).toEqual(usesOfOld(0));
    expect(host.report().usage?.counter).not.toBe(counter);
  });

  it('does not report a stored count before it has read the counter again', async () => {
    const { host } = await reachQuietWindow();
    host.server.isPageDown = true;
    await host.restartAgent();
    await host.wait(HEARTBEAT_MS);
    expect(host.report().usage?.uses).toEqual([]);
  });

  it('stops sending the old version if the server loses its secondary at a restart', async () => {
    const { host } = await reachQuietWindow();
    Object.assign(host.server, { run: 'second', counter: 0, versions: [2] });
    expect(await host.wait(HOUR_MS)).toBe('!1 2 !1 2 2 !1 2 2 !1 2');
    expect([host.report().usage?.uses, host.status()?.problem]).toEqual([[], 'check_failed']);
    Object.assign(host.server, { run: 'third', versions: [2, 1] });
    await host.wait();
    expect([host.report().usage?.uses, host.status()?.problem]).toEqual([usesOfOld(0), null]);
  });
});
