/** The age of each secret, and how it compares with the policy. */

import { expiryMsOf } from '@rollcall/core/internal/declaring';
import { evaluateAge } from '@rollcall/core/internal/summary';
import { isRehearsal } from '@rollcall/core/rotation';
import { parseDuration } from '@rollcall/core/time';
import type { Caches } from '../../hub.ts';
import { listSchedules } from '../../operations/schedule/schedules.ts';
import { listVerifications } from '../../secrets/phases/verification.ts';
import { currentExpiry } from '../../secrets/policy/declarations.ts';
import { quietWindowOf } from '../../secrets/policy/policy.ts';
import { listTokenNames, MASTER } from '../../secrets/versions/secrets.ts';
import type { Count } from './rotation-values.ts';

type Name =
  | `rollcall_secret_${'age_seconds' | 'expiry_timestamp_seconds' | 'period_seconds' | 'overdue'}`
  | `rollcall_rotation_${'overdue' | 'observed_windows' | 'verified'}`;

export async function ageValues(hub: Caches): Promise<Record<Name, Count[]>> {
  const { secrets, clock } = hub;
  const schedules = new Map(await listSchedules(hub, 'rotation'));
  const verifications = await listVerifications(hub);
  const rows = [MASTER, ...(await listTokenNames(hub.db))].map((secret) => {
    const found = schedules.get(secret);
    const every = found === 'unreadable' ? undefined : found?.schedule.every;
    const facts = {
      versions: secrets.versions(secret),
      rotation: secrets.rotation(secret),
      periodMs: every === undefined ? undefined : parseDuration(every),
      isRunLate: found === 'unreadable' || found?.isOverdue === true,
    };
    const declared = secrets.declaration(secret);
    const expiryMs = expiryMsOf(currentExpiry(declared, facts.versions) ?? 'never');
    return { secret, ...facts, expiryMs, isFixed: declared.use === 'fixed', age: evaluateAge(facts, clock.now()) };
  });
  const known = (read: (row: (typeof rows)[number]) => number | boolean | undefined): Count[] =>
    rows.flatMap((row) => {
      const value = read(row);
      return value === undefined ? [] : { labels: { secret: row.secret }, value: Math.floor(Number(value)) };
    });
  return {
    rollcall_secret_age_seconds: known(({ age, isFixed }) => (isFixed ? undefined : age && age.ageMs / 1_000)),
    rollcall_secret_expiry_timestamp_seconds: known(({ expiryMs }) => expiryMs && expiryMs / 1_000),
    rollcall_secret_period_seconds: known(({ periodMs }) => periodMs && periodMs / 1_000),
    rollcall_secret_overdue: known(({ age }) => age?.isOverdue),
    rollcall_rotation_overdue: known(({ isRunLate }) => isRunLate),
    rollcall_rotation_verified: known(({ secret }) => verifications.get(secret)?.verified),
    rollcall_rotation_observed_windows: known(({ secret, rotation }) => {
      if (secret === MASTER) return undefined;
      if (rotation?.phase !== 'observe' || isRehearsal(rotation)) return 0;
      const windowMs = Math.max(1, quietWindowOf(hub, secret), hub.secrets.declaration(secret).lifetimeMs ?? 0);
      return Math.max(0, clock.now() - rotation.phaseStartedAtMs) / windowMs;
    }),
  };
}
