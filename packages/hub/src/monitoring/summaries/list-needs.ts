/** What needs a person, by secret. These are the webhook's notices, without the time that it gives a fault to heal. */
import { HEALING_HEARTBEATS } from '@rollcall/core/internal/causes';
import type { Using } from '../../hub.ts';
import { listFaults } from '../../secrets/dependents/list-faults.ts';
import { describeFaults } from '../webhook/fault-notices.ts';
import { REMINDER_MS } from '../webhook/fill-outbox.ts';
import { listNotices, type Notice } from '../webhook/notices.ts';

type Deps = Using<'evidence' | 'replicas'>;

export async function listNeeds(hub: Deps): Promise<ReadonlyMap<string, readonly Notice[]>> {
  const notices = (await listNotices(hub, Math.floor(hub.clock.now()) - REMINDER_MS)).filter((one) =>
    needsPerson(hub, one),
  );
  const needs = Map.groupBy(notices, secretOf);
  const faults = (await listFaults(hub, hub.db)).map((row) => ({ ...row, lastedMs: Infinity }));
  // One call describes a limited number of faults, and those of one secret must not hide those of another.
  for (const [secret, rows] of Map.groupBy(faults, (row) => row.secret)) {
    const others = needs.get(secret) ?? [];
    needs.set(secret, [...others, ...describeFaults(rows, others, () => false)]);
  }
  return needs;
}

/** A cause with more than the healing time is a step that is merely slow. It counts once its phase is that old. */
function needsPerson({ clock, secrets, settings }: Deps, notice: Notice): boolean {
  if (notice.key !== undefined) return notice.type !== 'rotation.ended';
  const phaseMs = clock.now() - (secrets.rotation(secretOf(notice))?.phaseStartedAtMs ?? clock.now());
  const lastedMs = Math.max(phaseMs, HEALING_HEARTBEATS * settings.heartbeatMs);
  return notice.causes?.some(({ afterMs }) => afterMs <= lastedMs) === true;
}

function secretOf({ data: { secret } }: Notice): string {
  return typeof secret === 'string' ? secret : '';
}
