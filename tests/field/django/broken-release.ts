/** A release that cannot start is on every disk when a rotation restarts one service. Then an operator repairs it. */
import { readJournal } from '../harness/journal.ts';
import { countRestarts } from '../harness/restarts.ts';
import { untilPhase } from '../harness/rotations.ts';
import type { Notification, Row, Site } from '../harness/site.ts';
import { installRelease, readEvents, type Service } from './deploy.ts';
import { judgeRequests, underShoppers } from './shoppers.ts';

const NOTIFY_MS = 60_000;
/** Includes Rollcall's first retry, after a minute. */
const UNREPAIRED_MS = 80_000;

export async function breakRelease(site: Site, service: Service): Promise<void> {
  const { control, hosts, until } = site;
  const { name, mayBeDown } = service;
  const [sinceMs, earlier] = [Date.now(), site.notifications().length];
  for (const host of hosts) host.write(`/srv/${name}/shop/__init__.py`, 'raise RuntimeError("broken release")\n');
  site.say(`broke the release of ${name}`);

  const findFailure = async () =>
    (await readJournal(hosts, name)).find(({ text }) => text.includes('RuntimeError: broken release'));
  const answers = await underShoppers(async () => {
    await control.run('rollcall rotation start cache --auto all');
    const { atMs } = await until(`${name} fails to start`, findFailure);
    await until('the operator returns', () => Date.now() > atMs + UNREPAIRED_MS);
  });
  const { mostDown } = countRestarts(await readEvents(site, service), sinceMs);
  const failure = await until('the journal has the failure', findFailure);

  for (const host of hosts) installRelease(host, service);
  await Promise.all(hosts.map((host) => host.run(`systemctl reset-failed ${name}; systemctl start ${name}`)));
  site.say(`repaired the release of ${name}`);
  const requests = judgeRequests(name, answers);
  const rows: Row[] = [
    {
      measure: `${name}: instances down together`,
      result: `${mostDown}`,
      bound: `at most ${mayBeDown}`,
      isMet: mostDown <= mayBeDown,
    },
    // nginx keeps sending requests to an instance that is down.
    ...(mayBeDown === 0 ? [requests] : []),
  ];
  site.report(...rows.map((row) => ({ ...row, measure: `Broken ${row.measure}` })));
  try {
    await untilPhase(site, 'cache', 'done');
  } finally {
    const calls = site
      .notifications()
      .slice(earlier)
      .filter(({ type }) => type !== 'rotation.ended');
    for (const { text } of calls) site.say(`notification: ${text}`);
    site.report(judgeCalls(service, failure, calls));
  }
}

function judgeCalls(service: Service, failure: { host: string; atMs: number }, calls: readonly Notification[]): Row {
  const { name, brokenStatus } = service;
  const [{ text = '', timestamp = '' } = {}] = calls;
  const tookMs = Date.parse(timestamp) - failure.atMs;
  // The word `web` is also part of each host's name.
  const words = [`${name}(?!-)`, failure.host, `status ${brokenStatus}`];
  const isNamed = words.every((word) => new RegExp(`\\b${word}\\b`).test(text));
  return {
    measure: `Broken ${name}: notifications`,
    result: calls.length === 0 ? '0' : `${calls.length}, after ${Math.round(tookMs / 1_000)} s`,
    bound: `1 with service, host and exit status, within ${NOTIFY_MS / 1_000} s`,
    isMet: calls.length === 1 && isNamed && tookMs <= NOTIFY_MS,
  };
}
