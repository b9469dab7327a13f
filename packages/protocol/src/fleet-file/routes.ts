/** The routes of `rollcall apply` and `rollcall export`. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { dependentRow } from '../fleet/dependent-row.ts';
import { revocation } from '../schema/revocation.ts';
import { get, post } from '../schema/route.ts';
import { fingerprint, name, secretIn, sentence } from '../schema/text-kinds.ts';
import { likelyUse } from '../secrets/declaration.ts';
import { createSecretBody } from '../secrets/secrets.ts';
import { fleetFile } from './schema.ts';

const path = Type.Array(sentence());
const longText = Type.Optional(sentence(limits.operatorBodyBytes));
const problems = Type.Array(Type.Object({ path, text: sentence() }));
const changes = Type.Array(
  Type.Object({
    action: Type.Enum(['add', 'change', 'remove']),
    path,
    before: longText,
    after: longText,
    note: longText,
    /** Of an operator. */
    revokesToken: Type.Optional(Type.Boolean()),
    /** Left to a later request. */
    isWaiting: Type.Optional(Type.Boolean()),
  }),
);

const planBody = Type.Object({ file: fleetFile, prune: Type.Optional(Type.Boolean()) });
export type PlanBody = Static<typeof planBody>;

const firstValue = Type.Object({
  secret: name(),
  value: secretIn(limits.secretFileMaxBytes),
  variable: createSecretBody.properties.variable,
  weak: createSecretBody.properties.weak,
});
export type FirstValue = Static<typeof firstValue>;

const applyBody = Type.Object({
  ...planBody.properties,
  /** From the plan. With `prune`, the hub refuses any other removals. */
  removals: Type.Optional(fingerprint()),
  /** First values, in base64url. Ignored for a secret that exists. */
  values: Type.Optional(Type.Array(firstValue)),
});
export type ApplyBody = Static<typeof applyBody>;

const setupPlan = Type.Object({
  changes,
  /** What only `prune` would remove. */
  kept: changes,
  /** In the file. With any, `changes` is empty. */
  mistakes: problems,
  /** What prevents the changes for now. */
  obstacles: problems,
  /** New secrets whose value must be imported. */
  needsValue: Type.Array(name()),
  /** What the changes cut off. */
  dependents: Type.Array(dependentRow),
  /** Identifies the removals. Absent without any. */
  removals: Type.Optional(fingerprint()),
});
export type SetupPlan = Static<typeof setupPlan>;

/** The changed secrets that look like keys, and have no declared use. */
const likelyKeys = Type.Array(Type.Object({ secret: name(), likelyUse }));

export const setupRoutes = {
  exportSetup: get('operator', '/v1/setup', 'viewer', 'Export the setup as a fleet file', fleetFile),
  planSetup: post('operator', '/v1/setup/plan', 'viewer', 'Compare a fleet file with the hub', planBody, setupPlan),
  applySetup: post(
    'operator',
    '/v1/setup',
    'operator',
    'Apply a fleet file; each change requires the same role as the route that makes that change',
    applyBody,
    revocation(Type.Object({ changes, kept: changes, likelyKeys: Type.Optional(likelyKeys) })),
  ),
} as const;
