/** The services of a run, and what the simulator knows about their instances. */

import type { Handover } from '@rollcall/core/internal/run';
import { type CommandRun, wantedHolding } from '@rollcall/run/internal/supervisor';
import type { World } from '../world.ts';
import type { Host } from './host.ts';
import type { Wrapper } from './wrapper.ts';

/** `exits` before it is ready, `crashes` shortly afterward, or `hangs` and never answers. */
export type Defect = 'exits' | 'crashes' | 'hangs';

export interface Service {
  readonly name: string;
  readonly secrets: readonly string[];
  readonly budget: string;
  readonly handover: Handover;
  /** How long a process usually takes until it is ready, and to stop. */
  readonly bootMs: number;
  readonly stopMs: number;
  /** When the init system starts a failed wrapper again, if it does. */
  readonly restartAfterMs: number | undefined;
  readonly instances: Instance[];
}

export interface Instance {
  readonly name: string;
  readonly service: Service;
  readonly host: Host;
  wrapper: Wrapper | undefined;
  /** `--reencrypt` and `--verify`. */
  keyCommands?: { readonly secret: string; readonly run: (run: CommandRun) => Promise<boolean> };
  /** Of the release on disk. With `only`, it shows with that version alone. */
  defect: { readonly kind: Defect; readonly only?: { readonly secret: string; readonly version: number } } | undefined;
}

export const TIMEOUT_MS = 15_000;

export function drawService(
  { dice, knobs: { choices } }: World,
  name: string,
  index: number,
  hosts: readonly Host[],
  secrets: readonly string[],
): Service {
  const handover = choices.handovers?.[index] ?? dice.pick(['closes', 'closes', 'holds', 'overlaps'] as const);
  // Without a port, the wrapper cannot tell a slow start from a healthy program, so the start timeout must cover it.
  const slowMs = handover === 'closes' ? 9_000 : 20_000;
  const service: Service = {
    name,
    secrets: choices.handovers !== undefined || dice.chance(0.75) ? secrets : secrets.slice(1),
    budget: choices.budget ?? dice.pick(['1', '1', '2', '2', '34%', '50%']),
    handover,
    bootMs: dice.pick([200, 2_000, slowMs]),
    stopMs: dice.pick([50, 1_000, 12_000]),
    restartAfterMs: choices.hasInit === false ? undefined : dice.pick([undefined, 5_000, 20_000]),
    instances: [],
  };
  const first = dice.below(hosts.length);
  const count = choices.instances ?? dice.between(2, Math.min(6, hosts.length + 2));
  for (let n = 0; n < count; n += 1) {
    const host = hosts[(first + n) % hosts.length] as Host;
    service.instances.push({
      name: `${name}-${n + 1}@${host.name}`,
      service,
      host,
      wrapper: undefined,
      defect: undefined,
    });
  }
  return service;
}

/** It answers requests, and is not about to crash. */
export function isHealthy({ wrapper }: Instance): boolean {
  return wrapper?.processes.some(({ state, defect }) => state === 'ready' && defect === undefined) === true;
}

export function isAlive({ wrapper }: Instance): boolean {
  return wrapper !== undefined && wrapper.processes.length > 0;
}

/** Whether a process has the versions that a new one would get. */
export function areCurrent({ service, host }: Instance, versions: readonly number[]): boolean {
  return service.secrets.every((secret, at) => versions[at] === wantedHolding(host.files.get(secret)));
}
