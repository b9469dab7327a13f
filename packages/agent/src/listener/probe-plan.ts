/**
 * Plans and performs probes, which are test requests that show which versions of a shared token a verifier accepts.
 * After the agent applies a new assignment (the hub's list of versions to accept and send), it probes each verifier on
 * its host: its own listener and any services. To pass, a verifier must accept every version that the assignment
 * accepts, and reject the dropped versions and a random value.
 */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { encodeToken, SecretBytes } from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type { ProbeReport } from '@rollcall/protocol';
import { causeText } from '../state/files-on-disk.ts';

/** Presents one token to a verifier, by any protocol. Anything but a clear acceptance or rejection is `unknown`. */
export type Probe = (token: string) => Promise<ProbeResult>;

export type ProbeResult = {
  /** How the token was sent, such as `as header X in GET URL`. Like `got`, it never contains the token. */
  readonly sent?: string;
  /** The verifier's answer, such as `status 404`. */
  readonly got?: string;
  /** The result for each instance, if the token was sent to every instance of the verifier. */
  readonly instances?: readonly ProbeResult[];
} & (
  | { readonly outcome: 'accepted' | 'rejected' }
  | { readonly outcome: 'unknown'; readonly problem: ErrorCode; readonly cause?: string }
);

export interface ProbePlan {
  readonly secret: string;
  readonly epoch: number;
  readonly revision: number;
  readonly expectAccepted: readonly ProbedVersion[];
  /** Versions that this revision dropped: listed by the hub, or accepted by the previous revision. */
  readonly expectRefused: readonly ProbedVersion[];
}

export interface ProbedVersion {
  readonly version: number;
  readonly value: SecretBytes<'token'>;
}

/**
 * Returns the versions that a verifier must accept and reject under the assignment `held`. `before` is the previous
 * assignment. After a restart there is none, so only the versions in `refuse` must be rejected.
 */
export function planProbe(before: Assignment | undefined, held: Assignment): ProbePlan {
  const { secret, epoch, revision, accept, refuse = [] } = held;
  const expectAccepted = tokensOf(accept);
  const known = new Set([...expectAccepted, ...refuse].map(({ version }) => version));
  const remembered = tokensOf(before?.accept ?? []).filter(({ version }) => !known.has(version));
  const expectRefused = [...refuse, ...remembered];
  return { secret, epoch, revision, expectAccepted, expectRefused };
}

/** The short form of a result, for ports that throw if there is no verdict. */
export type ProbeOutcome = 'accepted' | 'refused';

/**
 * Awaits a probe and converts its outcome to a `ProbeResult`. Never rejects: an error becomes the outcome `unknown`.
 */
export async function probeResultOf(asked: Promise<ProbeResult | ProbeOutcome>): Promise<ProbeResult> {
  try {
    const answer = await asked;
    return typeof answer === 'object' ? answer : { outcome: answer === 'refused' ? 'rejected' : answer };
  } catch (error) {
    return { outcome: 'unknown', problem: isRollcallError(error) ? error.code : 'internal', cause: causeText(error) };
  }
}

export interface Probed {
  readonly report: ProbeReport;
  /** The same token was both accepted and refused, so the verifier's instances have different tokens. */
  readonly isMixed: boolean;
  /** Describes the first wrong answer. */
  readonly detail: string | undefined;
}

/**
 * Sends each planned token and a random one `times` times, and returns the report for the hub. After a single wrong
 * response, the token is reported with the opposite of its expected result. At the first `unknown` result, throws a
 * `RollcallError` with that result's problem code.
 */
export async function performProbe(
  plan: ProbePlan,
  probe: Probe,
  at: { readonly random: Random; readonly now: () => number },
  times = 1,
): Promise<Probed> {
  let isMixed = false;
  let detail: string | undefined;
  const alwaysGets = async (name: string, token: string, expected: 'accepted' | 'rejected'): Promise<boolean> => {
    let right = 0;
    for (let asked = 0; asked < times; asked += 1) {
      const result = await probe(token);
      if (result.outcome === 'unknown') throw new RollcallError(result.problem, { cause: describe(name, result) });
      const wrong = (result.instances ?? [result]).find(({ outcome }) => outcome !== expected);
      if (wrong === undefined) right += 1;
      else detail ??= describe(name, wrong);
    }
    isMixed ||= right > 0 && right < times;
    return right === times;
  };
  const accepts: number[] = [];
  const refuses: number[] = [];
  for (const { version, value } of plan.expectAccepted)
    ((await alwaysGets(`version ${version}`, textOf(value), 'accepted')) ? accepts : refuses).push(version);
  for (const { version, value } of plan.expectRefused)
    ((await alwaysGets(`retired version ${version}`, textOf(value), 'rejected')) ? refuses : accepts).push(version);
  const randomRefused = await alwaysGets('a random token', encodeToken('rcf', at.random(CONTROL_BYTES)), 'rejected');
  const { secret, revision } = plan;
  return {
    report: { secret, revision, accepts, refuses, randomRefused, at: new Date(at.now()).toISOString() },
    isMixed,
    detail,
  };
}

/** Returns whether the report shows the expected result for every planned version, and a rejected random token. */
export function hasPassed({ expectAccepted, expectRefused }: ProbePlan, report: ProbeReport): boolean {
  return (
    report.randomRefused &&
    expectAccepted.every(({ version }) => report.accepts.includes(version)) &&
    expectRefused.every(({ version }) => report.refuses.includes(version))
  );
}

/** The length of the random token, which shows that the verifier does not accept everything. */
const CONTROL_BYTES = 32;

function describe(tokenName: string, result: ProbeResult): string {
  const what = result.sent === undefined ? tokenName : `${tokenName} ${result.sent}`;
  if (result.got !== undefined) return `sent ${what}, got ${result.got}`;
  if (result.outcome === 'unknown') return `tried to send ${what}: ${result.cause ?? result.problem}`;
  return `${what} was ${result.outcome}`;
}

function tokensOf(accept: Assignment['accept']): readonly ProbedVersion[] {
  return accept.flatMap(({ version, value }) => (value instanceof SecretBytes ? [{ version, value }] : []));
}

function textOf(value: SecretBytes<'token'>): string {
  return decodeUtf8(value.reveal()) ?? '';
}
