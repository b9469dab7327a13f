/** After the faults, every healthy host returns without an operator, the rotation ends, and certificates are renewed in time. */
import { acceptTime } from '@rollcall/hub/parts';
import { heal, supervise } from '../acts/faults.ts';
import { ACCEPT_TIME, hostsIn, operator, perform } from '../acts/operator.ts';
import { Violation } from '../engine/scheduler.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { mayRecover } from '../reference-recovery.ts';
import { step } from '../run.ts';
import type { World } from '../world.ts';
import { hasCaughtUp } from './issuing-checks.ts';
import { type CertificateLedger, SERVICE } from './ledger.ts';
import { advancing, excluding } from './operator.ts';
import { hasRightList } from './revocation-checks.ts';

const POLL_MS = 20_000;
/** The longest backoff of a certificate request is 10 minutes. */
const LONGEST_MS = 15 * 60_000;

export async function converge(world: World, ledger: CertificateLedger): Promise<void> {
  const { scheduler, hub, knobs } = world;
  const hubMs = () => hub.time?.now() ?? 0;
  const lagging = (isDone: (machine: AgentMachine) => boolean) =>
    [...world.agents.values()]
      .filter((one) => isHealthy(world, ledger, one.host) && !isDone(one))
      .map(({ host }) => host);
  world.record('faults stop');
  for (const machine of world.agents.values()) machine.isGone = false;
  heal(world);
  await runFor(world, POLL_MS);
  // The hub cannot issue at a time before the start of its authority.
  hub.clock.step(Math.max(0, ledger.validFromMs - hub.clock.now()));
  await waitUntil(world, 'the time is confirmed', () => {
    if (hub.hub?.clock.read().aheadMs === 0) return [];
    perform(world, { name: ACCEPT_TIME, weight: () => 1, perform: (_world, up) => acceptTime(up, operator) });
    return ['the hub'];
  });

  // Hosts must return even if their clocks are still wrong.
  const healedAtMs = scheduler.nowMs;
  await waitUntil(world, 'hosts return', () => lagging(({ host }) => (ledger.heard.get(host)?.atMs ?? 0) > healedAtMs));
  world.record('the clocks of hosts are corrected');
  for (const { clock } of world.agents.values()) clock.step(hubMs() - clock.now());
  await finishRotation(world, ledger);
  await waitUntil(world, 'all certificates are valid', () =>
    lagging((one) => isCertified(ledger, one, hubMs(), hubMs())),
  );
  await waitUntil(world, 'all hosts have the revocations', () => {
    const healthy = lagging(() => false);
    return healthy.filter((host) => !hasRightList(world, ledger, host, healthy));
  });

  const lifetimeMs = knobs.certificateLifetimeMs ?? 0;
  const expiryMs = hubMs() + lifetimeMs;
  await skipTime(world, 0.7 * lifetimeMs);
  await waitUntil(world, 'all certificates are renewed', () =>
    lagging((one) => isCertified(ledger, one, hubMs(), expiryMs)),
  );
}

/** Lets time pass while no process runs. It waits for the hub, because no real start or transaction lasts for days. */
export async function skipTime(world: World, ms: number): Promise<void> {
  while (world.hub.isBusy) await step(world, world.scheduler.nowMs + POLL_MS);
  jumpInTime(world, ms);
}

/** The hub must not be busy. */
export function jumpInTime(world: World, ms: number): void {
  const { hub, agents, scheduler } = world;
  world.record(`${ms / 3_600_000} hours pass`);
  for (const { clock } of [hub, ...agents.values()]) clock.drift(1);
  scheduler.nowMs += ms;
}

async function finishRotation(world: World, ledger: CertificateLedger): Promise<void> {
  const unhealthy = () =>
    hostsIn(world, 'active', 'suspended').filter((host) => !isHealthy(world, ledger, host) && !ledger.isExcluded(host));
  while (ledger.isRotating) {
    const phase = ledger.rotation?.phase;
    await waitUntil(world, `the phase ${phase} ends`, () => {
      if (ledger.rotation?.phase !== phase) return [];
      perform(world, unhealthy().length > 0 ? excluding(ledger, unhealthy) : advancing(ledger));
      return ['the rotation'];
    });
  }
}

/** The host has finished joining, is active, has the key of a confirmed pin, and needs no approval to recover. */
function isHealthy(world: World, { held }: CertificateLedger, host: string): boolean {
  const { snapshot } = world;
  const hasKey = held.get(host)?.hostKeys.some((key) => key.public.fingerprint === snapshot.pins.get(host));
  const hasJoined = held.get(host)?.assignments.has('master') === true || world.agents.get(host)?.fleet !== undefined;
  return hasJoined && hasKey === true && mayRecover(world, snapshot, host) === 'yes';
}

/** Whether the host has exactly the certificates that it needs, all valid from `fromMs` to beyond `untilMs`. */
function isCertified(
  ledger: CertificateLedger,
  { host, state }: AgentMachine,
  fromMs: number,
  untilMs: number,
): boolean {
  const needed = [
    'client',
    ...(state?.hasListener ? ['listener'] : []),
    ...(ledger.holds(`${host} is a service`) ? [SERVICE] : []),
  ];
  const held = ledger.certificatesOf(host);
  const areValid = held.every(
    (one) =>
      one.notBeforeMs <= fromMs && one.not_after > untilMs && ledger.holds(`${host} is active as ${one.incarnation}`),
  );
  return (
    areValid &&
    hasCaughtUp(ledger, host) &&
    held
      .map(({ use }) => use)
      .sort()
      .join() === needed.join()
  );
}

async function waitUntil(world: World, what: string, findLagging: () => readonly string[]): Promise<void> {
  const untilMs = world.scheduler.nowMs + LONGEST_MS;
  for (let lagging = findLagging(); lagging.length > 0; lagging = findLagging()) {
    if (world.scheduler.nowMs >= untilMs)
      throw new Violation('liveness', `timed out waiting until ${what}: ${lagging.join()}`);
    supervise(world);
    await runFor(world, POLL_MS);
  }
}

async function runFor(world: World, ms: number): Promise<void> {
  const untilMs = world.scheduler.nowMs + ms;
  while (world.scheduler.nowMs < untilMs) await step(world, untilMs);
}
