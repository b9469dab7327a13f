/**
 * Turns whatever a command throws into the error that the user sees, as text or as JSON. The text consists of a
 * `code: message` line, the details and a hint.
 */

import { type ErrorCode, type ErrorDetails, errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { remedyOfError } from '@rollcall/core/internal/error-hints';
import { type FixOfFinding, listFixesOfError } from '@rollcall/core/internal/remedies';
import { limits } from '@rollcall/core/limits';
import { pathProblems } from '@rollcall/core/text';
import { encodeTime } from '@rollcall/core/time';
import { formatInstant, formatSpan, printable } from '@rollcall/core/wording';
import { remoteRefusal } from './hub/client.ts';
import { formatFields, formatNames, type View, wrap } from './output/page.ts';
import type { Cell } from './output/table.ts';

export interface Failure {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  readonly details: ErrorDetails;
  /** The exit code of the process. 3 means that the command is blocked. */
  readonly exit: 1 | 2 | 3;
}

/**
 * Returns the code, message, hint, details and exit code for a thrown value. For an error from the hub, the hub's own
 * code and wording take precedence over the local error table.
 */
export function describeFailure(thrown: unknown): Failure {
  const error = isRollcallError(thrown) ? thrown : fromUnexpected(thrown);
  const row = errorTable[error.code];
  const remote = remoteRefusal(error);
  const { hint, reason: given, ...details } = error.details;
  const reason = (error.code === 'authority_chain_invalid' ? chainReasons.get(given) : undefined) ?? given;
  return {
    code: remote?.code ?? error.code,
    message:
      error.code === 'usage' && typeof reason === 'string' ? reason : withReason(remote?.title ?? row.text, reason),
    hint: typeof hint === 'string' ? hint : remote?.hint || row.hint,
    details,
    exit: row.exit,
  };
}

/**
 * Converts an error that is not a `RollcallError`. A path that the operating system refused becomes `path_unusable`.
 * Anything else is a bug and becomes `internal`, without its message, which could contain a secret.
 */
function fromUnexpected(cause: unknown): RollcallError {
  const { code = '', path } = (cause ?? {}) as NodeJS.ErrnoException;
  const reason = pathProblems.get(code);
  if (reason === undefined || path === undefined) return new RollcallError('internal', {}, { cause });
  return new RollcallError('path_unusable', { path, reason }, { cause });
}

/** The mistakes that an operator can make with the file for `rollcall authority rotate`. */
const chainReasons: ReadonlyMap<unknown, string> = new Map([
  ['not_two_certificates', 'the file must contain exactly two certificates, the intermediate and then the root'],
  ['unsupported_constraints', 'a certificate has name or policy constraints, which Rollcall cannot enforce'],
  ['unknown_issuer', 'the second certificate did not sign the first'],
  ['root_not_self_signed', 'the second certificate is not a root'],
  ['other_key', 'the intermediate is not for the latest request'],
  ['dates', 'a certificate has expired or is not valid yet'],
  ['outlives_root', 'the intermediate expires after the root'],
  ['expires_too_soon', 'the intermediate expires too soon'],
]);

/** Returns the failure as `--json` prints it, with machine-readable `fixes` if the error code has any. */
export function failureJson(failure: Failure): Omit<Failure, 'exit'> & { fixes?: FixOfFinding[] } {
  const { code, message, hint, details } = failure;
  // The fixes belong to the code's standard hint. A hint that is specific to this error may recommend something else.
  const fixes = hint === errorTable[code as ErrorCode]?.hint ? listFixesOfError(code, remedyOfError(code)) : [];
  return { code, message, hint, details, ...(fixes.length > 0 && { fixes }) };
}

/** Formats a failure for standard error. */
export function formatFailure(failure: Failure, view: View, parts: { readonly details: boolean }): string[] {
  const facts = parts.details ? detailFields(failure, view) : [];
  return [...headline(failure, view), ...formatFields([...facts, ['hint', failure.hint]], view)];
}

/**
 * Formats the message and details for standard output, without the code or hint. This is used for exit code 3, where
 * the reasons that block the command are its result.
 */
export function formatBlocked(failure: Failure, view: View): string[] {
  const facts = detailFields(failure, view);
  return [
    ...wrap(failure.message, view.width).map(view.style.warn),
    ...(facts.length === 0 ? [] : formatFields(facts, view)),
  ];
}

/** Formats `code: message`. The code comes first so that it is easy to grep for. Continuation lines are indented. */
function headline({ code, message, exit }: Failure, view: View): string[] {
  const paint = exit === 3 ? view.style.warn : view.style.bad;
  const name = printable(code);
  const [first = '', ...rest] = wrap(`${name}: ${message}`, view.width - 2);
  return [`${paint(name)}${first.slice(name.length)}`, ...rest.map((line) => `  ${line}`)];
}

/** Returns a label and a value for each detail. A number whose name ends in `Ms` is shown as a time or a duration. */
function detailFields(failure: Failure, view: View): (readonly [string, Cell])[] {
  return Object.entries(failure.details).flatMap(([name, value]): (readonly [string, Cell])[] => {
    if (Array.isArray(value) && value.length === 0) return [];
    if (name === 'problems' && Array.isArray(value)) return problemFields(value as readonly string[]);
    return typeof value === 'number' && name.endsWith('Ms')
      ? [[printable(name.slice(0, -'Ms'.length)), timeText(value, view.nowMs)]]
      : [[printable(name), asText(value)]];
  });
}

/** Returns one row per problem, up to `limits.outputListRows`, followed by the number of omitted problems. */
function problemFields(problems: readonly string[]): (readonly [string, Cell])[] {
  const shown = problems
    .slice(0, limits.outputListRows)
    .map((problem, at) => [at === 0 ? 'problems' : '', problem] as const);
  const more = problems.length - shown.length;
  return more > 0 ? [...shown, ['', `… and ${more} more (see --json)`]] : shown;
}

/**
 * Formats only the `hosts` detail of an error, for output that omits the other details. Returns no lines if there are
 * no hosts.
 */
export function formatAffectedHosts(error: RollcallError, view: View): string[] {
  const { hosts } = error.details;
  return Array.isArray(hosts) && hosts.length > 0 ? formatFields([['hosts', asText(hosts)]], view) : [];
}

function asText(value: ErrorDetails[string]): string {
  return typeof value !== 'object' || value === null ? String(value) : formatNames(value);
}

/**
 * Formats milliseconds as a timestamp or a duration, depending on their size: durations are under 3 years, and
 * timestamps are after 1973.
 */
function timeText(ms: number, nowMs: number): string {
  return ms > LONGEST_SPAN_MS ? formatInstant(encodeTime(ms), nowMs) : formatSpan(ms);
}

const LONGEST_SPAN_MS = 100_000_000_000;

/** Appends the reason to a sentence, as in `The hub cannot be reached: connection refused.` */
function withReason(text: string, reason: unknown): string {
  return typeof reason === 'string' ? `${text.replace(/\.$/, '')}: ${reason}.` : text;
}
