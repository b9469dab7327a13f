/** One line about each secret: its age, whether it could rotate now, and what needs a person. */
import { readinesses } from '@rollcall/core/internal/summary';
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { nullable } from '../schema/nullable.ts';
import { name, sentence, time, word } from '../schema/text-kinds.ts';
import { declaration } from './declaration.ts';
import { phase, verification } from './rotations.ts';

const secretSummary = Type.Object({
  name: name(),
  /** `shared_token`, `signing_key`, `encryption_key`, `fixed`, `issued`, `issued_by_hand` or `master_key`. Like `age`, it is `null` if a record is damaged. */
  kind: nullable(word()),
  /** The kind of its issuer, such as `postgres`, once that has reported. */
  issuer: Type.Optional(word()),
  ...declaration.properties,
  owner: nullable(sentence(200)),
  /** Of the current version. Without `isExact`, the value may be older than `since`, as after an import. */
  age: nullable(Type.Object({ version: count(1), since: time(), isExact: Type.Boolean() })),
  /** The scheduled rotation is overdue, or the version has outlived its period and no rotation is replacing it. */
  overdue: Type.Boolean(),
  /** `every` is `null` with a cron expression, and `due` if the schedule is damaged. */
  schedule: nullable(Type.Object({ every: nullable(sentence(40)), due: nullable(time()) })),
  running: nullable(Type.Object({ id: word(), phase, reason: word(), isPaused: Type.Boolean() })),
  /** Of the finished rotation that created the current version. Absent if there is none. */
  verification: Type.Optional(Type.Object({ rotation: word(), ...verification.properties })),
  /** The outcome of `rotation plan`. One request plans for a limited time, and leaves the rest `unplanned`. */
  readiness: Type.Enum(readinesses),
  /** The code of the first item that would refuse, block or stop the rotation. */
  obstacle: Type.Optional(word()),
  plannedAt: nullable(time()),
  /** The fleet has changed since `plannedAt`, so a new plan may differ. */
  isOutdated: Type.Optional(Type.Boolean()),
  /** What the webhook announces if it lasts. Names from hosts are in backticks. */
  needs: Type.Array(Type.Object({ text: sentence(2_000) })),
});
export type SecretSummary = Static<typeof secretSummary>;

/** `search`: part of a name or an owner. */
export const summariesQuery = Type.Object({ name: Type.Optional(name()), search: Type.Optional(sentence(200)) });
export type SummariesQuery = Static<typeof summariesQuery>;

/** The most urgent first. */
export const summariesAnswer = Type.Object({ summaries: Type.Array(secretSummary) });
