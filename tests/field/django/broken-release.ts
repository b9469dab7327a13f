/** A release that cannot start is on every disk when a rotation restarts one service. Then an operator repairs it. */
import { type Line, readJournal } from '../harness/journal.ts';
import { countRestarts } from '../harness/restarts.ts';
import { untilPhase } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { CACHE } from './adopt.ts';
import { installRelease, readEvents, type Service } from './deploy.ts';
import { judgeRequests, underShoppers } from './shoppers.ts';

const NOTIFY_MS = 60_000;
/** Includes Rollcall's first retry, after a minute. */
const UNREPAIRED_MS = 80_000;

export async function breakRelease(site: Site, service: Service): Promise<void> {
  const { control, hosts, until, report } = site;
  const { name, mayBeDown, brokenStatus } = service;
  const sinceMs = Date.now();
  const earlier = site.calls().length;
  for (const host of hosts) host.write(`/srv/${name}/shop/__init__.py`, 'raise RuntimeError("broken release")\n');
  site.say(`broke the release of ${name}`);

  const findFailure = (): Promise<Line> =>
    until(`${name} fails to start`, async () =>
      (await readJournal(hosts, name)).find(({ text }) => text.includes('RuntimeError: broken release')),
    );
  let calledAtMs: number | undefined;
  const answers = await underShoppers(async () => {
    await control.run(`rollcall rotation start ${CACHE} --auto all`);
    const { atMs } = await findFailure();
    await until('the operator returns', () => {
      if (site.calls().length > earlier) calledAtMs ??= Date.now();
      return Date.now() > atMs + UNREPAIRED_MS;
    });
  });
  const failure = await findFailure();
  const { mostDown } = countRestarts(await readEvents(site, service), sinceMs);
  report({
    measure: `Broken ${name}: instances down`,
    result: `${mostDown}`,
    bound: `at most ${mayBeDown}`,
    isMet: mostDown <= mayBeDown,
  });
  // nginx keeps sending requests to an instance that is down.
  if (mayBeDown === 0)
    report({ ...judgeRequests(name, answers), measure: `Broken ${name}: failed requests`, requests: undefined });

  for (const host of hosts) installRelease(host, service);
  await hosts
    .find((host) => host.name === failure.host)
    ?.run(`systemctl reset-failed ${name}; systemctl restart ${name}`);
  site.say(`repaired the release of ${name}`);
  await untilPhase(site, CACHE, 'done');

  const calls = site.calls().slice(earlier);
  const tookMs = (calledAtMs ?? Number.POSITIVE_INFINITY) - failure.atMs;
  const isNamed = calls.every(
    ({ text }) => text.includes(`${failure.host}/${name}`) && text.includes(`status ${brokenStatus}.`),
  );
  report({
    measure: `Broken ${name}: notifications`,
    result: calledAtMs === undefined ? 'none in time' : `${calls.length}, after ${Math.round(tookMs / 1_000)} s`,
    bound: `1 with instance and exit status, within ${NOTIFY_MS / 1_000} s`,
    isMet: calls.length === 1 && isNamed && tookMs <= NOTIFY_MS,
  });
}
