/** Turns new notices into stored events. */
import { dependentId } from '@rollcall/core/internal/dependents';
import {
  copyUndelivered,
  dropOldEvents,
  type QueuedEvent,
  type Receiver,
  receiverOf,
} from '@rollcall/core/internal/webhook';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Using } from '../../hub.ts';
import { policyOf } from '../../secrets/policy/policy.ts';
import { watchFaults } from '../health/watch-faults.ts';
import { createAnnounce } from './announce.ts';
import { createEvent } from './events.ts';
import { describeFailedRestarts, describeFaults } from './fault-notices.ts';
import { listNotices } from './notices.ts';
import { changeOutbox, findOutbox, type Outbox } from './outbox.ts';

/** A situation that lasts is announced again after this time. */
export const REMINDER_MS = 86_400_000;

/** Returns all waiting events. */
type FillOutbox = (
  fence: Fence,
  receivers: readonly Receiver[],
  isFailing: (owner: string) => boolean,
) => Promise<readonly QueuedEvent[]>;

export function createFillOutbox(
  hub: Using<'evidence' | 'keys' | 'replicas'>,
  dashboardUrl: string | undefined,
): FillOutbox {
  const readFaults = watchFaults(hub);
  const announce = createAnnounce(hub);
  const isUnattended = (secret: string): boolean => policyOf(hub, secret).unattended === true;
  return async (fence, receivers, isFailing) => {
    const atMs = Math.floor(hub.clock.now());
    const stored = await findOutbox(hub);
    const sinceMs = Math.min(stored?.sinceMs ?? atMs, atMs);
    const announced = new Map(Object.entries(stored?.announced ?? {}).filter(([, ms]) => atMs - ms < REMINDER_MS));
    // An end leaves this window well before it is forgotten, so it is announced only once.
    const others = await listNotices(hub, Math.max(sinceMs, atMs - REMINDER_MS * 0.9));
    const faults = (await readFaults()).filter(
      (row) => !hub.restartTurns.hasFailedAt(row.secret, { who: dependentId(row) }),
    );
    const notices = [...describeFailedRestarts(hub), ...others, ...describeFaults(faults, others, isUnattended)];
    const news = announce(notices, announced, atMs).map((notice) => {
      const { secret } = notice.data;
      const owner = typeof secret === 'string' ? policyOf(hub, secret).owner : undefined;
      // While the file is unreadable, the owner may still have a receiver.
      const receiver = receiverOf(receivers, owner) ?? { owner: owner?.trim().normalize() };
      return { ...createEvent(hub, notice, owner, dashboardUrl), owner: receiver.owner };
    });

    let pending: readonly QueuedEvent[] = [];
    let dropped = 0;
    const fill = (before: Outbox | undefined): Outbox => {
      const events = [...copyUndelivered(before?.pending ?? [], isFailing, atMs), ...news];
      pending = dropOldEvents(events, atMs);
      dropped = events.length - pending.length;
      return { sinceMs, announced: Object.fromEntries(announced), pending };
    };
    if (JSON.stringify(fill(stored)) !== JSON.stringify(stored)) await changeOutbox(hub, fence, fill);
    if (dropped > 0) hub.log.warn('the hub dropped undelivered webhook events; check the receiver', { dropped });
    return pending;
  };
}
