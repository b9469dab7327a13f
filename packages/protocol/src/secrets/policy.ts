/** The policy of a secret: who answers for it, when it rotates, and whether that needs a person. */
import { type Static, type TOptional, type TString, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { name, sentence } from '../schema/text-kinds.ts';
import { rotationScheduleRow } from './rehearsals.ts';
import { auto } from './rotations.ts';

function text(maxLength: number, description: string): TOptional<TString> {
  return Type.Optional(Type.String({ ...sentence(maxLength), description }));
}

export const secretPolicy = Type.Object({
  owner: text(200, 'The team or person that notifications list as the owner of the secret.'),
  every: text(40, 'Rotate this long after the last rotation started, such as 30d.'),
  schedule: text(200, 'Rotate at these times: a cron expression with five fields.'),
  allowedHours: Type.Optional(
    Type.Array(sentence(100), {
      maxItems: 20,
      description:
        'The hours in which the hub may automatically start a rotation, switch hosts and disable the old version, such as "Mon-Fri 09:00-17:00".',
    }),
  ),
  timeZone: text(64, 'The time zone of the schedule and the allowed hours, such as Europe/Berlin; UTC by default.'),
  quietWindow: text(
    40,
    'How long the old version must be unused before it can be disabled; by default, the quiet_window setting of the hub.',
  ),
  unattended: Type.Optional(
    Type.Boolean({
      description:
        'Whether the hub may disable the old version based only on the reports of authenticated agents, without an operator.',
    }),
  ),
  switch: Type.Optional(
    Type.Literal('together', {
      description: 'All hosts switch and restart at the same moment, regardless of the limit on simultaneous restarts.',
    }),
  ),
  /** How far scheduled rotations advance. `unattended` turns `to_disable` into `all`. */
  auto: Type.Optional(auto),
  /** How many hosts switch at a time in scheduled rotations. */
  batch: Type.Optional(count(1)),
});
export type SecretPolicy = Static<typeof secretPolicy>;

/** Fields that are in neither part stay as they are. */
export const policyBody = Type.Object({
  set: Type.Optional(secretPolicy),
  unset: Type.Optional(Type.Array(Type.KeyOf(secretPolicy), { maxItems: 20 })),
});
export type PolicyBody = Static<typeof policyBody>;

export const policyAnswer = Type.Object({
  secret: name(),
  policy: secretPolicy,
  /** Of the policy, or else of the hub. Absent for the master key. */
  quietWindowMs: Type.Optional(count()),
  /** Absent without a period or schedule. */
  next: Type.Optional(rotationScheduleRow),
});
export type PolicyAnswer = Static<typeof policyAnswer>;
