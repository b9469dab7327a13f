/**
 * Validates, compares and merges the policy of a secret: the settings that say when and how it rotates. Durations and
 * ranges are kept as the operator typed them, so that an exported policy equals its source.
 */
import { limits } from '../limits.ts';
import type { Auto } from '../rotation/model/phases.ts';
import { versionRulesOf } from '../rotation/model/version-rules.ts';
import { parseDuration } from '../time.ts';
import { isTimeZone, parseRanges } from './allowed-hours.ts';

/** The schema `secretPolicy` in the protocol package describes each field. */
export interface Policy {
  readonly owner?: string;
  readonly every?: string;
  readonly schedule?: string;
  readonly allowedHours?: string[];
  readonly timeZone?: string;
  readonly quietWindow?: string;
  readonly unattended?: boolean;
  readonly switch?: 'together';
  readonly auto?: Auto;
  readonly batch?: number;
}

export type PolicyField = keyof Policy;

export const policyFields: readonly PolicyField[] = [
  'owner',
  'every',
  'schedule',
  'allowedHours',
  'timeZone',
  'quietWindow',
  'unattended',
  'switch',
  'auto',
  'batch',
];

export interface PolicyProblem {
  readonly field: PolicyField;
  /** The message for the operator. It never repeats the input. */
  readonly text: string;
}

/**
 * Returns the invalid and conflicting fields of a policy for this secret, or an empty list if there are none. It does
 * not check the cron expression in `schedule`, which only the hub can parse.
 */
export function findPolicyProblems(secret: string, typed: Policy): PolicyProblem[] {
  const policy = normalizePolicy(typed);
  const { owner = '', every = '', schedule, allowedHours = [], timeZone = '', quietWindow = '' } = policy;
  const problems: PolicyProblem[] = [];
  const check = (field: PolicyField, isValid: boolean, text: string): void => {
    if (field in policy && !isValid) problems.push({ field, text });
  };
  const range = `a duration from 1s to ${limits.policyDurationMaxMs / 86_400_000}d`;
  check('owner', owner.trim() !== '' && !/[\p{Cc}\p{Zl}\p{Zp}]/u.test(owner), 'The owner must be one line of text.');
  check('every', isInRange(every), `The period must be ${range}, such as 30d.`);
  check('every', schedule === undefined, 'Set either a period or a schedule.');
  check(
    'allowedHours',
    allowedHours.every((text) => parseRanges(text) !== undefined),
    'Each range of allowed hours must look like "Mon-Fri 09:00-17:00", "Sat,Sun" or "22:00-06:00".',
  );
  check('timeZone', isTimeZone(timeZone), 'The time zone must be UTC or an IANA name, such as Europe/Berlin.');
  check('quietWindow', isInRange(quietWindow), `The quiet window must be ${range}, such as 8d.`);
  const { isShared } = versionRulesOf(secret);
  check('quietWindow', isShared, 'The master key has no quiet window. Set `grace_period` on the hub instead.');
  check('switch', isShared, 'The master key needs no cutover, because the hub accepts both versions.');
  check('switch', policy.batch === undefined, 'Set either `switch` or `batch`: a cutover switches all hosts at once.');
  for (const field of ['auto', 'batch'] as const) {
    check(field, isShared, `\`${field}\` does not apply to the master key: all hosts switch automatically.`);
    check(field, !isShared || isScheduled(policy), `\`${field}\` needs a period or a schedule.`);
  }
  return problems;
}

function isInRange(duration: string): boolean {
  try {
    const ms = parseDuration(duration);
    return ms >= 1_000 && ms <= limits.policyDurationMaxMs;
  } catch {
    return false;
  }
}

/** Returns whether the policy starts rotations, by a period (`every`) or by a cron expression (`schedule`). */
export function isScheduled({ every, schedule }: Policy): boolean {
  return every !== undefined || schedule !== undefined;
}

const defaults: Policy = { allowedHours: [], unattended: false, auto: 'to_disable' };

/** Returns the policy without unknown fields, and without fields that are undefined or have their default value. */
export function normalizePolicy(policy: { readonly [Field in PolicyField]?: Policy[Field] | undefined }): Policy {
  const set = policyFields.filter((field) => policy[field] !== undefined && !isSame(policy[field], defaults[field]));
  return Object.fromEntries(set.map((field) => [field, policy[field]]));
}

/** Returns the fields that differ. An absent field equals one that is set to its default. */
export function changedFields(before: Policy, after: Policy): PolicyField[] {
  const a = normalizePolicy(before);
  const b = normalizePolicy(after);
  return policyFields.filter((field) => !isSame(a[field], b[field]));
}

/**
 * Returns `before` with the `unset` fields removed and the `set` fields applied. Setting a period removes a schedule,
 * and the reverse. If neither remains, the earlier `auto` and `batch` are removed too, because they apply only to
 * scheduled rotations.
 */
export function mergePolicy(before: Policy, set: Policy, unset: readonly PolicyField[]): Policy {
  const kept = { ...before };
  for (const field of unset) delete kept[field];
  if (isScheduled(set)) return normalizePolicy({ ...kept, every: undefined, schedule: undefined, ...set });
  return normalizePolicy({ ...kept, ...(!isScheduled(kept) && { auto: undefined, batch: undefined }), ...set });
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
