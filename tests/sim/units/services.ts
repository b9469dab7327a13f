/** Draws the services of a run. */

import { FALLBACK_START_MS } from '@rollcall/agent/internal/simulator';
import type { World } from '../world.ts';
import { DEFAULT_HOLD_TIMEOUT_MS, type FrontKind } from './front.ts';
import type { TieKind, UnitFile } from './unit.ts';

export interface Service {
  readonly name: string;
  readonly unitFile: UnitFile;
  /** A service without secrets is not connected. */
  readonly secrets: readonly string[];
  readonly budget: number;
  readonly front: FrontKind | undefined;
  readonly holdTimeoutMs: number;
  /** The program writes the versions that it uses into its file when it stops. */
  readonly savesAtStop: boolean;
  readonly hasDrainCommand: boolean;
  readonly hasCheck: boolean;
}

/** What a script can fix about the service `app`. It then has a port, a budget of one, and only the listed features. */
export interface ServiceChoices {
  readonly type?: UnitFile['type'];
  readonly restartAfterMs?: number;
  readonly front?: FrontKind;
  readonly tie?: TieKind;
  readonly savesAtStop?: true;
  readonly hasDrainCommand?: true;
  readonly hasCheck?: true;
}

/** Returns the service `app`, and in some runs a service `proxy` that is tied to it. */
export function drawServices({ dice, knobs }: World, secrets: readonly string[]): Service[] {
  const fixed = knobs.choices.service;
  const { type, restartAfterMs, front, tie, savesAtStop, hasDrainCommand, hasCheck } = fixed ?? {
    type: dice.pick(['simple', 'notify'] as const),
    restartAfterMs: dice.pick([undefined, 100, 5_000]),
    front: dice.pick([undefined, undefined, 'hold', 'on demand', 'listen', 'listen'] as const),
    tie: dice.chance(0.5) ? dice.pick(['Requires', 'BindsTo', 'PartOf'] as const) : undefined,
    savesAtStop: dice.chance(0.15),
    hasDrainCommand: dice.chance(0.2),
    hasCheck: dice.chance(0.25),
  };
  const hasPort = fixed !== undefined || front !== undefined || dice.chance(0.6);
  const canReload = front === 'listen' || dice.chance(0.5);
  // Without a port, nothing shows that a start is slow, so it must fit into the start timeout.
  const bootMs = fixed ? 2_000 : dice.pick([200, 2_000, hasPort ? 20_000 : 9_000]);
  const stopMs = fixed ? 1_000 : dice.pick([50, 1_000, 25_000]);
  // A program that saves at its stop restarts twice the first time. docs/reference/units.md states the timeout that it needs.
  const needsLongerHold = savesAtStop === true && 2 * (stopMs + bootMs) + FALLBACK_START_MS >= DEFAULT_HOLD_TIMEOUT_MS;
  const holdTimeoutMs = needsLongerHold ? 2 * DEFAULT_HOLD_TIMEOUT_MS : DEFAULT_HOLD_TIMEOUT_MS;
  const app: Service = {
    name: 'app',
    unitFile: {
      name: 'app.service',
      type: type ?? 'simple',
      restartAfterMs,
      canReload,
      port: hasPort ? 8_100 : undefined,
      bootMs,
      stopMs,
    },
    secrets,
    budget: fixed === undefined && knobs.hosts > 2 && dice.chance(0.3) ? 2 : 1,
    front,
    holdTimeoutMs,
    savesAtStop: savesAtStop === true,
    hasDrainCommand: hasDrainCommand === true,
    hasCheck: hasCheck === true,
  };
  if (tie === undefined) return [app];
  const isConnected = fixed === undefined && dice.chance(0.3);
  const proxy: Service = {
    name: 'proxy',
    unitFile: {
      name: 'proxy.service',
      type: dice.pick(['simple', 'notify'] as const),
      restartAfterMs: dice.pick([undefined, 5_000]),
      canReload: true,
      port: 8_180,
      bootMs: dice.pick([200, 2_000]),
      stopMs: dice.pick([50, 5_000]),
      tie: { kind: tie, to: app.unitFile.name },
    },
    secrets: isConnected ? secrets.slice(-1) : [],
    budget: app.budget,
    // The agent starts a front on demand only for a restart of that front's own unit.
    front: isConnected ? dice.pick([undefined, 'hold', 'hold'] as const) : undefined,
    holdTimeoutMs,
    savesAtStop: false,
    hasDrainCommand: false,
    hasCheck: false,
  };
  return [app, proxy];
}
