/** An operator who rotates the secrets of supervised services, often several at once. */
import { GROWING_BATCH, shortestDeadlineMs } from '@rollcall/core/rotation';
import { type Hub, startRehearsal } from '@rollcall/hub/parts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { hasEnded } from './overrides.ts';
import { isHealthy } from './services.ts';
import type { Site } from './site.ts';

export function command({ world }: Site, name: string, act: (hub: Hub) => Promise<unknown>): void {
  perform(world, { name, weight: () => 1, perform: (_world, hub) => act(hub) });
}

export function isRotating({ world }: Site, secret: string): boolean {
  const rotation = world.snapshot.tokenRotations.get(secret);
  return rotation !== undefined && !hasEnded(rotation);
}

export function startRotations(site: Site): void {
  const { dice } = site.world;
  const idle = site.secrets.filter((secret) => !isRotating(site, secret));
  if (idle.length > 0) for (const secret of dice.chance(0.5) ? idle : [dice.pick(idle)]) start(site, secret);
}

const kinds = ['plain', 'plain', 'plain', 'batch', 'batch', 'rehearsal', 'rehearsal', 'deadline', 'leak'] as const;

export type StartKind = (typeof kinds)[number];

export function start(site: Site, secret: string, kind: StartKind = site.world.dice.pick(kinds)): void {
  const { dice } = site.world;
  if (kind === 'rehearsal') {
    command(site, 'rehearse', (hub) =>
      startRehearsal(hub, { secret, observeMs: 10_000, phaseTimeoutMs: 60_000 }, operator),
    );
    return;
  }
  const batch = kind === 'batch' ? dice.between(2, 3) : GROWING_BATCH;
  const untilMs = kind === 'deadline' || kind === 'leak' ? drawDeadlineMs(site) : undefined;
  command(site, `start a rotation: ${kind}`, async (hub) => {
    const deadlineMs = untilMs === undefined ? null : hub.clock.now() + untilMs;
    const reason = kind === 'leak' ? 'leak' : 'planned';
    site.checks.batches.set(secret, batch);
    site.world.record(`the operator rotates ${secret}: batch ${batch}, deadline in ${untilMs} ms`);
    await rotations.start(hub, { secret, reason, exclude: [], deadlineMs, auto: 'all', batch }, operator);
  });
}

function drawDeadlineMs({ world: { dice, knobs } }: Site): number {
  return shortestDeadlineMs(knobs.heartbeatMs) + (knobs.choices.deadlineSlackMs ?? dice.between(10_000, 400_000));
}

export function interfere(site: Site): void {
  const { dice } = site.world;
  const running = site.secrets.filter((secret) => isRotating(site, secret));
  if (running.length === 0) return;
  const secret = dice.pick(running);
  const down = site.instances.filter((instance) => !isHealthy(instance));
  const choice = dice.pick(['rollback', 'rollback', 'exclude', 'set-deadline'] as const);
  if (choice === 'rollback') rollBack(site, secret);
  if (choice === 'exclude' && down.length > 0) exclude(site, secret, dice.pick(down).host.name);
  if (choice === 'set-deadline') setDeadline(site, secret, drawDeadlineMs(site));
}

export function rollBack(site: Site, secret: string): void {
  command(site, 'roll back', (hub) => rotations.rollBack(hub, secret, 'not today', operator));
}

export function exclude(site: Site, secret: string, host: string): void {
  const input = { exclude: [host], reason: 'it is in repair' };
  command(site, 'exclude a host', (hub) => rotations.exclude(hub, secret, input, operator));
}

function setDeadline(site: Site, secret: string, inMs: number): void {
  command(site, 'set a deadline', (hub) =>
    rotations.setDeadline(hub, secret, { untilMs: hub.clock.now() + inMs, exclude: [] }, operator),
  );
}

/** A wrapper tries a failed restart again by itself, but the pauses grow. */
const PATIENCE_MS = 120_000;

/** Starts the programs that are dead or hang, once their release works. */
export function repair(site: Site): void {
  for (const instance of site.instances) {
    const { wrapper, defect, host } = instance;
    if (defect !== undefined || site.off.has(host)) continue;
    const waitsLong = (wrapper?.state.failure?.retryAtMs ?? 0) > site.world.scheduler.nowMs + PATIENCE_MS;
    if (wrapper === undefined || waitsLong || wrapper.processes.some((one) => one.defect === 'hangs'))
      site.bounce(instance);
  }
}
