/** Holds the inventory that a local program reported, and adds it to heartbeats. It is not stored on the host. */
import { hash } from 'node:crypto';
import { POD_ATTRIBUTE, parseContainer } from '@rollcall/core/internal/chart';
import { canonicalJson } from '@rollcall/core/json';
import { type Inventory, parseInventory } from '@rollcall/core/liveness';
import type { Clock } from '@rollcall/core/ports';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';

/** A changing inventory causes at most one early heartbeat in this time. */
export const INVENTORY_EVERY_MS = 2_000;

export interface HeldInventory {
  /** Throws `inventory_invalid`, and then keeps the previous inventory. */
  readonly set: (value: unknown) => void;
  readonly reports: ReportsPort;
}

const ID_CHARACTERS = 16;

export function createInventory(
  clock: Clock,
  state: () => Pick<AgentState, 'failures' | 'lastAnswer'>,
  signal: AbortSignal,
): HeldInventory {
  const wakeup = createWakeup();
  let held: (Inventory & { readonly id: string }) | undefined;
  let sentId: string | undefined;
  let isPausing = false;

  const hurry = async () => {
    isPausing = true;
    // An early heartbeat must not cut short the backoff after a failure.
    while (held?.id !== sentId && state().failures === 0 && !signal.aborted) {
      wakeup.notify();
      await clock.sleep(INVENTORY_EVERY_MS, signal);
    }
    isPausing = false;
  };

  return {
    set: (value) => {
      const inventory = parseInventory(value);
      held = { id: hash('sha256', canonicalJson(inventory), 'base64url').slice(0, ID_CHARACTERS), ...inventory };
      if (!isPausing) void hurry();
    },
    reports: {
      take: () => {
        wakeup.wake();
        if (held === undefined) return {};
        return { inventory: held.id === sentId && state().lastAnswer?.sendInventory !== true ? held.id : held };
      },
      taken: ({ inventory }) => {
        if (typeof inventory === 'object') sentId = inventory.id;
      },
      news: wakeup.wait,
    },
  };
}

/**
 * Tells the hub in which container the agent runs, so that hints can name it.
 * With a host path, a program on the node may report the inventory, which a restart must not replace.
 */
export function reportOwnPod(
  inventory: HeldInventory,
  environment: Readonly<Record<string, string | undefined>>,
): void {
  const { ROLLCALL_AGENT_POD: pod, ROLLCALL_POD_VOLUMES: hasOwnVolumes } = environment;
  if (hasOwnVolumes === 'true' && parseContainer(pod))
    inventory.set({ capacity: {}, attributes: { [POD_ATTRIBUTE]: pod } });
}
