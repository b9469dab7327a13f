/**
 * Chooses the bearer that a host sends. Normally the assignment decides. But the hub may reject that version because it
 * was restored from an older backup, or retired the version while the host was offline. After repeated refusals the
 * agent falls back to its other accepted version, and periodically retries the assigned one.
 */
import type { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import type { BearerMemory } from '../state/agent-state.ts';

export interface Bearer {
  readonly version: number;
  readonly key: SecretBytes<'host-key'>;
}

export const freshBearerMemory: BearerMemory = { refusals: 0 };

/** Returns the bearer for the next heartbeat, or `undefined` if the assignment has none. */
export function chooseBearer(master: Assignment | undefined, memory: BearerMemory, nowMs: number): Bearer | undefined {
  const [send, other] = bearersOf(master);
  if (other === undefined) return send;
  if (memory.otherUntilMs !== undefined && nowMs < memory.otherUntilMs) return other;
  // If the fallback has worked before, return to it after a single refusal.
  const threshold = memory.otherUntilMs === undefined ? limits.refusedBearersBeforeOther : 1;
  const past = memory.refusals - threshold;
  return past >= 0 && past % 2 === 0 ? other : send;
}

/** Records that the hub accepted a heartbeat. */
export function recordAccepted(
  master: Assignment | undefined,
  memory: BearerMemory,
  version: number | undefined,
  nowMs: number,
): BearerMemory {
  if (master === undefined || version === undefined || version === master.send) return freshBearerMemory;
  const isStill = memory.otherUntilMs !== undefined && nowMs < memory.otherUntilMs;
  return { refusals: 0, otherUntilMs: isStill ? (memory.otherUntilMs as number) : nowMs + limits.otherBearerMs };
}

/** Records a 401. A refusal never makes the agent discard a credential. */
export function recordRefused(
  master: Assignment | undefined,
  memory: BearerMemory,
  version: number | undefined,
): BearerMemory {
  const refusals = memory.refusals + 1;
  const wasOther = master !== undefined && version !== undefined && version !== master.send;
  if (wasOther || memory.otherUntilMs === undefined) return { refusals };
  return { refusals, otherUntilMs: memory.otherUntilMs };
}

/** Lists the assigned version first, and skips versions without a heartbeat key. */
export function bearersOf(master: Assignment | undefined): readonly Bearer[] {
  if (master === undefined) return [];
  const bearers = master.accept.flatMap(({ version, value }) => {
    const key = 'keys' in value ? value.keys['heartbeat'] : undefined;
    return key === undefined ? [] : [{ version, key }];
  });
  return bearers.sort((a, b) => Number(b.version === master.send) - Number(a.version === master.send));
}
