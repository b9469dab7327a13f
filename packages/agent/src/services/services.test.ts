/** Tests that service usage is not silently lost or counted twice after a crash, a stop, or a full disk. */

import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { follows } from '@rollcall/core/internal/call-time';
import type { JsonObject } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { FakeClock } from '@rollcall/core/testing';
import type { HeartbeatBody, ServiceConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../fleet.fixture.ts';
import { CALLERS_PER_TOKEN } from '../listener/caller-list.ts';
import { dropping, holding, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { LogFiles } from './follow-log.ts';
import { SERVICE_PROBE_MS, SERVICE_RELOAD_MS } from './service.ts';
import type { ServiceRequests } from './service-ports.ts';
import { ACCESS_LOG_CHECK_MS, createServices, type Services } from './services.ts';

const ACCESS_LOG = '/var/log/api.log';
const random = seededRandom('services');
const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

let clock: FakeClock;
let logged: string;
let stored: JsonObject | undefined;
let isFull: boolean;
let whileStoring: (() => void) | undefined;
let isLogUnreadable = false;
let isPortTaken = false;
let isDirectoryUnsafe = false;
let requests: ServiceRequests;
/** Versions that the program accepts, and whether it reports all, some or none of its callers. */
let program: { accepts: readonly number[]; reports: 'all' | 'some' | 'none'; isDown: boolean };
/** What the program's reports state. */
let rereadMs: unknown;
let stop: AbortController;
let running: Promise<void>;
let services: Services;

const logFiles: LogFiles = {
  open: async (path) => {
    if (path !== ACCESS_LOG) return undefined;
    return {
      id: '1',
      inspect: async () => ({ size: logged.length, changedMs: clock.now() }),
      read: async (offset, length) => {
        if (isLogUnreadable) throw Object.assign(new Error('broken'), { code: 'EIO' });
        return utf8(logged).slice(offset, offset + length);
      },
      close: async () => {},
    };
  },
  rotated: async () => [],
};

/** Simulates one request, which the program reports through its socket or its access log. */
function use(version: number, userAgent: string, { accessLog }: Partial<ServiceConfig> = {}): void {
  if (accessLog === undefined) {
    const uses = [{ version, source: '10.0.4.7', userAgent, count: 1 }];
    requests.reportUsage(utf8(JSON.stringify({ uses, rereadMs })));
  } else logged += `${JSON.stringify({ version, address: '10.0.4.7', userAgent })}\n`;
}

function start(service: Partial<ServiceConfig> = {}, tokenFiles?: () => TokenFileState[]): void {
  let sent = 0;
  const ports = {
    clock,
    random,
    log: silent,
    logFiles,
    tokenFiles,
    ask: async (_: ServiceConfig, userAgent: string, token: string) => {
      if (program.isDown) throw Object.assign(new Error('down'), { code: 'ECONNREFUSED' });
      const version = program.accepts.find((accepted) => tokenText(accepted) === token);
      if (version === undefined) return 'refused' as const;
      sent += 1;
      const isReported = program.reports === 'all' || (program.reports === 'some' && sent % 10 === 0);
      if (isReported) use(version, userAgent, service);
      return 'accepted' as const;
    },
    open: async (_: unknown, of: ServiceRequests) => {
      if (isPortTaken) throw new Error('in use');
      if (isDirectoryUnsafe) throw new RollcallError('socket_directory_unsafe');
      requests = of;
      return { close: async () => {} };
    },
    verifyHost: async () => false,
    store: async (next: JsonObject) => {
      if (isFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' });
      whileStoring?.();
      stored = structuredClone(next);
    },
  };
  const config: ServiceConfig = {
    probeUrl: 'http://127.0.0.1:8080/nodes',
    header: 'X-Node-Token',
    trustedProxies: [],
    socket: '/run/api.sock',
    ...service,
  };
  const tokenFile = { name: 'api', path: '/a', secret: 'api', mode: 0o640, variable: 'NODE_TOKEN', service: config };
  services = createServices(ports, [tokenFile], stored);
  services.hold(holding([tokenRevision(2, [1, 2], 1)]));
  stop = new AbortController();
  running = services.run(stop.signal);
}

async function end(): Promise<void> {
  stop.abort();
  await running;
}

type Report = NonNullable<HeartbeatBody['services']>[number];

/** Sends two heartbeats and merges their callers. Counts are stored after one heartbeat and reported in the next. */
async function heartbeat(): Promise<Report> {
  const first = await sendHeartbeat();
  const second = await sendHeartbeat();
  const samples = [first, second].flatMap(({ usage }) => usage?.samples ?? []);
  return second.usage === null ? second : { ...second, usage: { ...second.usage, samples } };
}

async function sendHeartbeat(): Promise<Report> {
  await clock.advance(2 * ACCESS_LOG_CHECK_MS);
  const reports = services.reports.take();
  services.reports.taken(reports);
  return reports.services?.[0] as Report;
}

const countsOf = ({ usage }: Report) => usage?.uses.map(({ version, count }) => `${version}: ${count}`);

beforeEach(() => {
  clock = new FakeClock();
  rereadMs = undefined;
  [logged, stored, isFull] = ['', undefined, false];
  program = { accepts: [1, 2], reports: 'all', isDown: false };
});
afterEach(async () => {
  isFull = false;
  await end();
});

it('keeps the order of log lines that were written while the agent was down, and leaves their age open', async () => {
  const config = { accessLog: ACCESS_LOG };
  start(config);
  await heartbeat();
  await end();
  for (const version of [1, 2, 1]) use(version, 'job/1', config);
  start(config);
  const samples = (await heartbeat()).usage?.samples ?? [];
  const [old, next] = [1, 2].map((version) => samples.find((one) => one.version === version)?.time);
  expect(old && next && [follows(old, next), follows(next, old), next.earliestMs]).toEqual([true, false, undefined]);
  use(2, 'job/1', config);
  expect((await heartbeat()).usage?.samples).toMatchObject([{ time: { earliestMs: expect.any(Number) } }]);
});

it('a revision that arrives between two passes is probed as soon as the service has had its time to reload', async () => {
  start();
  await clock.advance(SERVICE_RELOAD_MS + 300);
  services.hold(holding([dropping(tokenRevision(3, [2]), 1)]));
  await clock.advance(SERVICE_RELOAD_MS - 1);
  expect(services.reports.take().services).toMatchObject([{ probe: null }]);
  await clock.advance(1);
  await new Promise(setImmediate);
  expect(services.reports.take().services).toMatchObject([{ probe: { revision: 3 } }]);
});

/** Returns the time from the write of a token file with a new version until a probe of it is reported. */
async function timeUntilProbed(meanwhile: () => void): Promise<number> {
  let revision = 2;
  start({}, () => [{ name: 'api', path: '/a', secret: 'api', version: 1, revision, state: 'reloaded', live: null }]);
  await heartbeat();
  program.accepts = [2, 3];
  meanwhile();
  services.hold(holding([tokenRevision(3, [2, 3], 2)]));
  await clock.advance(300);
  revision = 3;
  let ms = 0;
  for (; services.reports.take().services?.[0]?.probe === null && ms < 5_000; ms += 50) {
    await clock.advance(50);
    await new Promise(setImmediate);
  }
  return ms;
}

it('a service that states how soon it rereads its tokens is probed that long after the write', async () => {
  rereadMs = 200;
  expect(await timeUntilProbed(() => {})).toBe(250);
});

it.each<[string, unknown, typeof program.reports, () => unknown]>([
  ['it states no time', undefined, 'all', () => {}],
  ['it states an invalid time', -1, 'all', () => {}],
  ['some workers report nothing', 200, 'some', () => {}],
  ['one worker states no time', 200, 'all', () => requests.reportUsage(utf8('{"uses":[]}'))],
  ['a proxy checks tokens too', 200, 'all', () => requests.check([], 'unix')],
  ['it fails the early probe', 200, 'all', () => Object.assign(program, { accepts: [2] })],
])('a service gets its whole time to reload if %s', async (_, stated, reports, meanwhile) => {
  [rereadMs, program.reports] = [stated, reports];
  expect(await timeUntilProbed(meanwhile)).toBe(SERVICE_RELOAD_MS - 300);
});

it('a service is probed after each revision, and reports the callers of both versions', async () => {
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  use(1, 'nightly-report/1');
  use(2, 'web/3');
  use(1, 'nightly-report/1');
  const report = await heartbeat();
  expect(report).toMatchObject({
    name: 'api',
    probe: { revision: 2, accepts: [1, 2], refuses: [], randomRefused: true },
  });
  expect(countsOf(report)).toEqual(['1: 2', '2: 1']);
  expect(report.usage?.samples.map(({ userAgent, version }) => `${userAgent} ${version}`)).toEqual([
    'nightly-report/1 1',
    'web/3 2',
  ]);
  expect((await heartbeat()).usage?.samples).toEqual([]);

  services.hold(holding([dropping(tokenRevision(3, [2]), 1)]));
  expect(services.reports.take().services).toMatchObject([{ probe: null }]);
  await clock.advance(SERVICE_RELOAD_MS);
  expect((await heartbeat()).probe).toMatchObject({ revision: 3, accepts: [2, 1], refuses: [] });
  expect(services.status()).toMatchObject([{ passed: false, problem: 'service_probe_failed' }]);
  program.accepts = [2];
  await clock.advance(limits.probeAgainMs);
  expect((await heartbeat()).probe).toMatchObject({ accepts: [2], refuses: [1] });
  use(1, 'refused/1');
  expect((await heartbeat()).usage?.samples).toMatchObject([{ userAgent: 'refused/1', version: 1 }]);
});

it.each(['none', 'some'] as const)('a service that reports %s of its callers is detected', async (reports) => {
  program.reports = reports;
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  use(1, 'web/3');
  await clock.advance(limits.usageProofMs + SERVICE_PROBE_MS);
  expect(await heartbeat()).toMatchObject({ probe: { accepts: [1, 2] }, usage: null });
  expect(services.status()).toMatchObject([{ passed: true, reports: false, problem: 'service_not_reporting' }]);
  program.reports = 'all';
  await clock.advance(SERVICE_PROBE_MS);
  expect(countsOf(await heartbeat())).toEqual(['1: 1', '2: 0']);
});

it('an unresponsive service is reported, and is probed again once it responds', async () => {
  program.isDown = true;
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  expect(await heartbeat()).toMatchObject({ probe: null, problem: 'internal', usage: null });
  program.isDown = false;
  await clock.advance(limits.probeAgainMs);
  expect(await heartbeat()).toMatchObject({ probe: { accepts: [1, 2] } });
});

it('counts continue after a clean stop, and get a new counter id after a crash', async () => {
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  use(1, 'web/3');
  const first = await heartbeat();
  await end();
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  use(1, 'web/3');
  const second = await heartbeat();
  expect(countsOf(second)).toEqual(['1: 2', '2: 0']);
  expect(second.usage?.counter).toBe(first.usage?.counter);
  const atCrash = stored;
  await end();
  stored = atCrash;
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  const third = await heartbeat();
  expect(countsOf(third)).toEqual(['1: 0', '2: 0']);
  expect(third.usage?.counter).not.toBe(first.usage?.counter);
});

it('an access log is counted exactly once, however often the agent crashes', async () => {
  const service = { accessLog: ACCESS_LOG };
  start(service);
  const counters = new Set<string | undefined>();
  let lines = 0;
  const write = (count: number) => {
    for (let at = 0; at < count; at += 1) use(1, 'web/3', service);
    lines += count;
  };
  for (let crash = 1; crash < 20; crash += 1) {
    await clock.advance(SERVICE_RELOAD_MS);
    write(5);
    const report = await heartbeat();
    expect(countsOf(report)).toEqual([`1: ${lines}`, '2: 0']);
    counters.add(report.usage?.counter);
    // Some of these are read and counted, but not stored.
    write(crash);
    if (crash % 2 === 0) await clock.advance(ACCESS_LOG_CHECK_MS);
    const atCrash = stored;
    await end();
    stored = atCrash;
    start(service);
  }
  expect(counters.size).toBe(1);
});

it('a full disk loses no counts, and usage is reported as missing meanwhile', async () => {
  const service = { accessLog: ACCESS_LOG };
  start(service);
  await clock.advance(SERVICE_RELOAD_MS);
  use(1, 'web/3', service);
  expect(countsOf(await heartbeat())).toEqual(['1: 1', '2: 0']);
  isFull = true;
  use(1, 'web/3', service);
  expect((await heartbeat()).usage).toBeNull();
  isFull = false;
  expect(countsOf(await heartbeat())).toEqual(['1: 2', '2: 0']);
});

it('takes a late report of a version that the host has lost meanwhile', async () => {
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  services.hold(holding([tokenRevision(3, [2], 2)]));
  const report = (version: number) => () =>
    requests.reportUsage(utf8(JSON.stringify({ uses: [{ version, source: 'a', userAgent: 'b', count: 1 }] })));
  expect(report(1)).not.toThrow();
  expect(report(3)).toThrow(expect.objectContaining({ code: 'usage_version_unknown' }));
});

it('counts the known versions in a report with an unknown one, because libraries do not send it again', async () => {
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  const uses = [1, 9, 2].map((version) => ({ version, source: 'a', userAgent: 'b', count: 1 }));
  expect(() => requests.reportUsage(utf8(JSON.stringify({ uses })))).toThrow(
    expect.objectContaining({ code: 'usage_version_unknown' }),
  );
  expect(countsOf(await heartbeat())).toEqual(['1: 1', '2: 1']);
});

it.each([
  ['a negative count', { uses: [{ version: 1, source: 'a', userAgent: 'b', count: -1 }] }, 'malformed_json'],
  [
    'an implausibly large count',
    { uses: [{ version: 1, source: 'a', userAgent: 'b', count: 2 ** 50 }] },
    'malformed_json',
  ],
  [
    'too many uses',
    {
      uses: Array.from({ length: limits.usesPerReport + 1 }, () => ({
        version: 1,
        source: 'a',
        userAgent: 'b',
        count: 1,
      })),
    },
    'malformed_json',
  ],
  ['a body that is not an object', [], 'malformed_json'],
])('a report with %s changes nothing', async (_, body, code) => {
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  expect(() => requests.reportUsage(utf8(JSON.stringify(body)))).toThrow(expect.objectContaining({ code }));
  expect(countsOf(await heartbeat())).toEqual(['1: 0', '2: 0']);
  use(1, 'web/3');
  expect(countsOf(await heartbeat())).toEqual(['1: 1', '2: 0']);
});

it.each([
  ['keeps its session with an intact access log', { accessLog: ACCESS_LOG }, false, true],
  ['starts a new session if the access log was deleted', { accessLog: ACCESS_LOG }, true, false],
  ['starts a new session without an access log', {}, false, false],
])('after a clean restart, a service %s', async (_what, service, isDeleted, isSame) => {
  start(service);
  await clock.advance(SERVICE_RELOAD_MS);
  const { usage: first } = await heartbeat();
  await end();
  if (isDeleted) logged = '';
  start(service);
  await clock.advance(SERVICE_RELOAD_MS);
  const { usage: second } = await heartbeat();
  expect(second).toMatchObject({ counter: first?.counter, session: expect.any(String) });
  expect(second?.session === first?.session).toBe(isSame);
});

it('reports a check port that it cannot open, until it can', async () => {
  isPortTaken = true;
  start({ listen: '127.0.0.1:748', accessLog: ACCESS_LOG });
  const { problem } = await heartbeat();
  isPortTaken = false;
  expect(problem).toBe('check_port_not_held');
  await clock.advance(limits.probeAgainMs);
  expect(await heartbeat()).not.toHaveProperty('problem');
});

it('reports a socket that another user could replace, until the directory is fixed', async () => {
  isDirectoryUnsafe = true;
  start({ accessLog: ACCESS_LOG });
  const { problem } = await heartbeat();
  isDirectoryUnsafe = false;
  expect(problem).toBe('socket_directory_unsafe');
  await clock.advance(limits.probeAgainMs);
  expect(await heartbeat()).not.toHaveProperty('problem');
});

it('redacts tokens from callers before it truncates them', async () => {
  start();
  await heartbeat();
  const token = tokenText(1);
  const padding = 'x'.repeat(limits.userAgentCharacters - 12);
  await requests.check(['X-Node-Token', token, 'User-Agent', padding + token, 'X-Real-IP', tokenText(2)], 'unix');
  const samples = (await heartbeat()).usage?.samples;
  expect(samples).toMatchObject([{ userAgent: `${padding}[redacted]`, address: '[redacted]' }]);
});

it('counts a caller that poses as a probe, but not its own probes from before a crash', async () => {
  const service = { accessLog: ACCESS_LOG };
  start(service);
  await heartbeat();
  await clock.advance(SERVICE_PROBE_MS);
  await services.probe();
  const atCrash = stored;
  await end();
  stored = atCrash;
  start(service);
  await clock.advance(SERVICE_RELOAD_MS);
  expect(countsOf(await heartbeat())).toEqual(['1: 0', '2: 0']);
  use(1, 'rollcall-probe/x', service);
  use(1, `rollcall-probe/${'A'.repeat(22)}`, service);
  const report = await heartbeat();
  expect(countsOf(report)).toEqual(['1: 2', '2: 0']);
  const named = report.usage?.samples.map(({ userAgent }) => userAgent);
  expect(named).toEqual(['rollcall-probe/x', 'rollcall-probe/unverified']);
});

it('a caller is reported once if the hub accepts a heartbeat while the counts are being stored', async () => {
  start();
  await clock.advance(SERVICE_RELOAD_MS);
  await heartbeat();
  for (let time = 0; time < 3; time += 1) use(1, 'nightly-report/1');
  await clock.advance(2 * ACCESS_LOG_CHECK_MS);
  const inFlight = services.reports.take();
  expect(inFlight.services?.[0]?.usage?.samples).toMatchObject([{ count: 3 }]);
  // A new assignment makes a store due.
  services.hold(holding([tokenRevision(3, [1, 2], 2)]));
  use(2, 'web/3');
  whileStoring = () => {
    whileStoring = undefined;
    services.reports.taken(inFlight);
  };
  await clock.advance(ACCESS_LOG_CHECK_MS);
  expect(whileStoring).toBeUndefined();
  const next = services.reports.take();
  services.reports.taken(next);
  expect(next.services?.[0]?.usage?.samples).toMatchObject([{ userAgent: 'web/3' }]);
  use(1, 'nightly-report/1');
  use(1, 'nightly-report/1');
  expect((await heartbeat()).usage?.samples).toMatchObject([{ userAgent: 'nightly-report/1', count: 2 }]);
});

it.each([
  ['a torn line', '{"version":"1","addr', 'log_malformed'],
  ['a line in another format', '10.0.4.7 - - [01/Jan/2026:00:00:00 +0000] "GET / HTTP/1.1" 200 5', 'log_malformed'],
  ['a notice of HAProxy', 'Proxy api stopped (cumulated conns: FE: 1, BE: 0).', undefined],
  ['a failed handshake', '10.0.4.7:40112 [01/Jan/2026:00:00:00.000] api/1: SSL handshake failure', undefined],
])('%s restarts the quiet window only if it could be a request', async (_, line, code) => {
  start({ accessLog: ACCESS_LOG });
  const before = await heartbeat();
  logged += `${line}\n`;
  const after = await heartbeat();
  expect([after.gaps?.[0]?.code, after.usage?.counter === before.usage?.counter]).toEqual([code, code === undefined]);
  await clock.advance(limits.usageProofMs);
  expect(await heartbeat()).not.toHaveProperty('gaps');
});

it('a refused report restarts the quiet window', async () => {
  start();
  const before = await heartbeat();
  expect(() => requests.reportUsage(utf8('{"uses":[{"version":"1"}]}'))).toThrow();
  const after = await heartbeat();
  expect([before.gaps, after.gaps]).toEqual([undefined, [{ code: 'usage_refused', count: 1 }]]);
  expect(after.usage?.counter).not.toBe(before.usage?.counter);
});

it('an unreadable log is a gap until its uses are reported', async () => {
  start({ accessLog: ACCESS_LOG });
  await heartbeat();
  isLogUnreadable = true;
  use(1, 'web/3', { accessLog: ACCESS_LOG });
  await clock.advance(ACCESS_LOG_CHECK_MS);
  isLogUnreadable = false;
  const stale = await sendHeartbeat();
  const current = await sendHeartbeat();
  expect([countsOf(stale), stale.gaps]).toEqual([['1: 0', '2: 0'], [{ code: 'log_unreadable', place: ACCESS_LOG }]]);
  expect([countsOf(current), current.gaps]).toEqual([['1: 1', '2: 0'], undefined]);
});

it('a truncated log is a gap until the rotation ends, also after a restart', async () => {
  start({ accessLog: ACCESS_LOG });
  await heartbeat();
  logged = '';
  await end();
  start({ accessLog: ACCESS_LOG });
  expect((await heartbeat()).gaps).toEqual([
    { code: 'log_truncated', place: ACCESS_LOG },
    { code: 'log_lost', place: ACCESS_LOG },
  ]);
  services.hold(holding([dropping(tokenRevision(3, [2]), 1)]));
  expect(await heartbeat()).not.toHaveProperty('gaps');
});

it('one unreported probe is a gap, and then starts a new session', async () => {
  start();
  const before = await heartbeat();
  program.reports = 'none';
  await clock.advance(1.5 * SERVICE_PROBE_MS);
  expect((await heartbeat()).gaps).toEqual([{ code: 'usage_incomplete' }]);
  program.reports = 'all';
  await clock.advance(SERVICE_PROBE_MS);
  const after = await heartbeat();
  expect([after.gaps, after.usage?.session === before.usage?.session]).toEqual([undefined, false]);
});

it('reports both versions of one address and user agent, also if the agent stops first', async () => {
  start();
  await heartbeat();
  use(1, 'curl/8');
  use(2, 'curl/8');
  await end();
  start();
  expect((await heartbeat()).usage?.samples).toMatchObject([1, 2].map((version) => ({ version, userAgent: 'curl/8' })));
});

it('names the last caller of the old version among thousands that have switched', async () => {
  start();
  await heartbeat();
  use(1, 'nightly-report/1');
  await clock.advance(1);
  for (let at = 0; at < 3 * CALLERS_PER_TOKEN; at += 1) use(2, `web/${at}`);
  expect((await heartbeat()).usage?.samples).toContainEqual(expect.objectContaining({ userAgent: 'nightly-report/1' }));
});

it('counts only its own lines of a shared access log', async () => {
  start({ accessLog: ACCESS_LOG });
  await heartbeat();
  for (const name of ['api', 'other'])
    logged += `${JSON.stringify({ version: 1, address: '10.0.4.7', userAgent: name, rollcallService: name })}\n`;
  expect((await heartbeat()).usage?.samples).toMatchObject([{ userAgent: 'api' }]);
});

it('a probe on request says what failed, and uses the latest configuration', async () => {
  program.accepts = [1];
  start();
  await heartbeat();
  const failed = [{ detail: 'version 2 was rejected' }];
  expect([services.status(), await services.probe()]).toMatchObject([failed, failed]);
  expect([await services.probe('api'), await services.probe('other')]).toMatchObject([failed, []]);
  services.configure([]);
  expect([services.status(), await services.probe()]).toEqual([[], []]);
});
