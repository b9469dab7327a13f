/**
 * The contract of an issuer, as a suite that runs against the real system. It ends only credentials that it has created,
 * and none once the current credential turns out to depend on them.
 */
import { encodeHex } from '@rollcall/core/bytes';
import { assertSuccessor, secretOf, withWrongSecret } from '@rollcall/core/issuers';
import type { Clock, Random } from '@rollcall/core/ports';
import { createRedactor } from '@rollcall/core/search';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { Attempt, Changes, Issuer, UsageCursor } from './issuer.ts';

export interface ContractOptions {
  /** Called again before `create` is repeated, as after a crash. */
  readonly open: () => Promise<Issuer>;
  readonly current: string;
  readonly clock: Clock;
  readonly random: Random;
  /** How long a change may take to have an effect. */
  readonly settleMs: number;
  /** Skips the remaining cases, but not the cleanup. */
  readonly signal?: AbortSignal;
  /** Gets the test credentials that exist, after each change. */
  readonly save?: (values: readonly string[]) => Promise<void>;
  readonly onCase?: (result: CaseResult) => void;
}

export interface CaseResult {
  readonly name: string;
  readonly result: 'passed' | 'failed' | 'unsupported';
  /** Without credentials. */
  readonly cause?: string;
}

interface Trial extends ContractOptions {
  issuer: Issuer;
  readonly attempt: Attempt;
  /** Everything that `create` has returned, newest first. */
  readonly created: string[];
  readonly existing: Set<string>;
  /** A call of `create` that fails may still have created a credential. */
  isCreating?: boolean;
  isCurrentAffected?: boolean;
}

type Outcome = Promise<unknown>;

const UNSUPPORTED = Symbol('unsupported');
/** The issuer keeps the contract, but proves less than it could. */
class Limited extends Error {}
const POLL_MS = 1_000;

const cases: Readonly<Record<string, (trial: Trial) => Outcome>> = {
  'test accepts the current credential': async ({ issuer, current }) =>
    demand(await issuer.test(current), 'the current credential is rejected'),
  'no obstacle is reported': async ({ issuer, current }) => issuer.check?.(current) ?? UNSUPPORTED,
  'list has only the current credential': (trial) => expectListed(trial, 0),
  // Nobody uses a credential whose answer was lost, and an issuer may rely on that. So no test precedes the repetition.
  'create returns a new credential': changing(create),
  'a repeated create leaves exactly one that works': changing(async (trial, _changes, first) => {
    await trial.issuer.close?.();
    trial.issuer = await trial.open();
    const value = await create(trial);
    await expectAccepted(trial, value, true);
    await trial.issuer.assertUsable?.(value, trial.current);
    if (value !== first) await expectAccepted(trial, first, false);
  }),
  // Failed logins can lock a credential, so this uses the current one only if there is no other.
  'test refuses a wrong secret': async ({ issuer, current, created: [value = current] }) =>
    demand(!(await issuer.test(withWrongSecret(value))), 'a wrong secret is accepted'),
  'list reports the new credential as unknown': (trial) => expectListed(trial, 1),
  'disable works, also when repeated': changing(async (trial, changes, value) => {
    for (const isUrgent of [false, true]) await end(trial, changes, 'disable', value, isUrgent);
    await expectListed(trial, 0);
  }),
  'usage answers for each credential': async ({ issuer, current, created }) => {
    const versions = [current, ...created.slice(0, 1)].map((value, index) => ({ version: index + 1, value }));
    const cursor: UsageCursor = {};
    const { gaps } = await issuer.usage(versions, cursor, () => undefined);
    if (gaps.some(({ code }) => code === 'usage_unsupported')) return UNSUPPORTED;
    if (Object.keys(cursor.counters ?? {}).length > 0) {
      // Counters that always look reset would keep every quiet window from ending.
      const next = { ...cursor, hasMissed: false };
      await issuer.test(current);
      await issuer.usage(versions, next, () => undefined);
      demand(!next.hasMissed, 'the epoch changed, a counter fell, or the counter in "countedAs" did not grow');
    }
    const other = gaps.find(({ code }) => code !== 'logins_unseen' && code !== 'sessions_unseen');
    const unseen = gaps.find(({ code }) => code === 'logins_unseen');
    if (other === undefined && unseen !== undefined)
      throw new Limited(`short connections may be missed: ${unseen.place}`);
    return demand(other === undefined, `the usage data is incomplete: ${other?.code}`);
  },
  'enable works, also when repeated': changing(async (trial, changes, value) => {
    await changes.enable(value);
    await changes.enable(value);
    await expectAccepted(trial, value, true);
  }),
  'destroy works': changing((trial, changes, value) => end(trial, changes, 'destroy', value)),
  'disable and destroy succeed if the credential is gone': changing(async (trial, changes, value) => {
    for (const action of ['disable', 'destroy'] as const) await end(trial, changes, action, value);
  }),
};

/** Stops at the first failure, and then cleans up. */
export async function runIssuerContract(options: ContractOptions): Promise<readonly CaseResult[]> {
  const attempt = { seed: encodeHex(options.random(32)), sinceMs: options.clock.now() };
  const trial: Trial = { ...options, issuer: await options.open(), attempt, created: [], existing: new Set() };
  const results: CaseResult[] = [];
  const run = async (name: string, act: () => Outcome): Promise<boolean> => {
    const found = await act().then(
      (outcome): CaseResult => ({ name, result: outcome === UNSUPPORTED ? 'unsupported' : 'passed' }),
      (error: unknown): CaseResult => ({
        name,
        result: error instanceof Limited ? 'unsupported' : 'failed',
        cause: redact(trial, describeError(error)),
      }),
    );
    results.push(found);
    options.onCase?.(found);
    return found.result !== 'failed';
  };
  for (const [name, act] of Object.entries(cases)) {
    const unlessStopped = async () =>
      options.signal?.aborted ? demand(false, 'the test was interrupted') : act(trial);
    if (!(await run(name, unlessStopped))) break;
  }
  await run('no test credential is left', () => cleanUp(trial));
  await trial.issuer.close?.();
  return results;
}

function changing(act: (trial: Trial, changes: Changes, value: string) => Outcome): (trial: Trial) => Outcome {
  return async (trial) =>
    trial.issuer.changes ? act(trial, trial.issuer.changes, trial.created[0] ?? '') : UNSUPPORTED;
}

async function create(trial: Trial): Promise<string> {
  const { issuer, current } = trial;
  trial.isCreating = true;
  const value = (await issuer.changes?.create(current, trial.attempt)) ?? current;
  trial.isCreating = false;
  demand(secretOf(value) !== secretOf(current), 'it returned the current credential');
  trial.created.unshift(value);
  trial.existing.add(value);
  await trial.save?.([...trial.existing]);
  await expectCurrent(trial);
  assertSuccessor(current, value);
  return value;
}

async function end(
  trial: Trial,
  changes: Changes,
  action: 'disable' | 'destroy',
  value: string,
  isUrgent = false,
): Promise<void> {
  try {
    await changes[action](value, { keep: [trial.current], isUrgent });
    await expectAccepted(trial, value, false);
  } finally {
    await expectCurrent(trial).catch(async (error: unknown) => {
      if (action === 'disable') await changes.enable(value).catch(() => undefined);
      throw error;
    });
  }
  if (action === 'destroy' && trial.existing.delete(value)) await trial.save?.([...trial.existing]);
}

async function cleanUp(trial: Trial): Promise<void> {
  const { issuer, current } = trial;
  if (issuer.changes === undefined) return;
  // The repetition returns or removes what the failed call has created.
  if (trial.isCreating) await create(trial).catch(() => undefined);
  for (const value of trial.existing) {
    // Disabling can be undone, so it shows first whether the current credential depends on this one.
    if (!trial.isCurrentAffected) await end(trial, issuer.changes, 'disable', value).catch(() => undefined);
    if (trial.isCurrentAffected) {
      const state = (await issuer.test(current)) ? 'works again' : 'is STILL REFUSED';
      throw new Error(`the current credential ${state}, and the test has destroyed nothing since it failed`);
    }
    await end(trial, issuer.changes, 'destroy', value);
  }
  if (trial.isCreating)
    demand(
      (await expectListed(trial, 0)) !== UNSUPPORTED,
      'create may have left a credential behind; look for it in the system that checks the credential',
    );
}

/** No answer counts as a refusal. */
async function expectCurrent(trial: Trial): Promise<void> {
  try {
    demand(await trial.issuer.test(trial.current), 'the current credential stopped working');
  } catch (error) {
    trial.isCurrentAffected = true;
    throw error;
  }
}

function expectAccepted(trial: Trial, value: string, isAccepted: boolean): Outcome {
  const problem = isAccepted ? 'the test credential is refused' : 'the test credential is still accepted';
  return eventually(trial, async () => demand((await trial.issuer.test(value)) === isAccepted, problem));
}

function expectListed(trial: Trial, unknown: number): Outcome {
  return eventually(trial, async () => {
    const listed = await trial.issuer.list?.([trial.current]);
    if (listed === undefined) return UNSUPPORTED;
    const others = listed.filter(({ isKnown }) => !isKnown);
    demand(listed.length - others.length === 1, 'list must report exactly the current credential as known');
    // An id is not shown, because a faulty command may put a secret there that the test cannot redact.
    return demand(
      others.length === unknown,
      `the number of other credentials in the list is ${others.length}, not ${unknown}`,
    );
  });
}

/** Waits only after a change. */
async function eventually({ clock, settleMs, created }: Trial, act: () => Outcome): Outcome {
  for (const endMs = clock.monotonic() + settleMs; ; await clock.sleep(POLL_MS)) {
    try {
      return await act();
    } catch (error) {
      if (created.length === 0 || clock.monotonic() >= endMs) throw error;
    }
  }
}

function demand(isMet: boolean, problem: string): void {
  if (!isMet) throw new Error(problem);
}

/** A wrong secret differs from the right one in only one character. */
function redact({ current, created }: Trial, text: string): string {
  return createRedactor([current, ...created].flatMap((one) => [one, withWrongSecret(one)]).map(secretOf))(text);
}
