/**
 * The conformance test for an issuer, which is the component that creates and disables the credentials of a database
 * login or an API key. `adapters/issuers/test-issuer.ts` runs it against the real system: it creates a test credential,
 * and then disables, enables and destroys it.
 *
 * The test disables and destroys only credentials that it has created. It stops doing so as soon as the current
 * credential turns out to depend on them.
 */
import { encodeHex } from '@rollcall/core/bytes';
import { assertSuccessor, secretOf, withWrongSecret } from '@rollcall/core/issuers';
import type { Clock, Random } from '@rollcall/core/ports';
import { createRedactor } from '@rollcall/core/search';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { Attempt, Changes, Issuer, UsageCursor } from './issuer.ts';

export interface ContractOptions {
  /** Opens the issuer. It is called a second time before `create` is repeated, to simulate a crash. */
  readonly open: () => Promise<Issuer>;
  /** The credential that is in use, and that must keep working throughout the test. */
  readonly current: string;
  readonly clock: Clock;
  readonly random: Random;
  /** How long a change may take to have an effect. */
  readonly settleMs: number;
  /** Aborting skips the remaining cases, but not the cleanup. */
  readonly signal?: AbortSignal;
  /** Called with all test credentials that may still exist, each time one is created or destroyed. */
  readonly save?: (values: readonly string[]) => Promise<void>;
  readonly onCase?: (result: CaseResult) => void;
}

export interface CaseResult {
  readonly name: string;
  readonly result: 'passed' | 'failed' | 'unsupported';
  /** Why the case failed or is only partly supported, with credentials redacted. */
  readonly cause?: string;
}

/** The state that the cases of one run share. */
interface TestRun extends ContractOptions {
  issuer: Issuer;
  readonly attempt: Attempt;
  /** Everything that `create` has returned, newest first. */
  readonly created: string[];
  /** The test credentials that have not been destroyed yet. */
  readonly existing: Set<string>;
  /** A call of `create` is running or has failed. A failed call may still have created a credential. */
  isCreating?: boolean;
  /** A test of the current credential has failed, so nothing more may be destroyed. */
  isCurrentAffected?: boolean;
}

type Outcome = Promise<unknown>;

const UNSUPPORTED = Symbol('unsupported');
/** The issuer meets the contract, but provides less evidence than it could. The case counts as `unsupported`. */
class LimitedSupport extends Error {}
const POLL_MS = 1_000;

/** The cases by name. They run in this order, and each one builds on the state that the previous ones leave. */
const cases: Readonly<Record<string, (testRun: TestRun) => Outcome>> = {
  'test accepts the current credential': async ({ issuer, current }) =>
    ensure(await issuer.test(current), 'the current credential is rejected'),
  'no obstacle is reported': async ({ issuer, current }) => issuer.check?.(current) ?? UNSUPPORTED,
  'list has only the current credential': (testRun) => expectListed(testRun, 0),
  // The new credential is not tested before `create` is repeated. After a real crash nobody has used it, because the
  // response was lost, and an issuer may rely on that.
  'create returns a new credential': ifChangesSupported(create),
  'a repeated create leaves exactly one that works': ifChangesSupported(async (testRun, _changes, first) => {
    await testRun.issuer.close?.();
    testRun.issuer = await testRun.open();
    const value = await create(testRun);
    await expectAccepted(testRun, value, true);
    await testRun.issuer.assertUsable?.(value, testRun.current);
    if (value !== first) await expectAccepted(testRun, first, false);
  }),
  // Failed logins can lock an account, so this uses the current credential only if there is no test credential.
  'test refuses a wrong secret': async ({ issuer, current, created: [value = current] }) =>
    ensure(!(await issuer.test(withWrongSecret(value))), 'a wrong secret is accepted'),
  'list reports the new credential as unknown': (testRun) => expectListed(testRun, 1),
  'disable works, also when repeated': ifChangesSupported(async (testRun, changes, value) => {
    for (const isUrgent of [false, true]) await end(testRun, changes, 'disable', value, isUrgent);
    await expectListed(testRun, 0);
  }),
  'usage answers for each credential': async ({ issuer, current, created }) => {
    const versions = [current, ...created.slice(0, 1)].map((value, index) => ({ version: index + 1, value }));
    const cursor: UsageCursor = {};
    const { gaps } = await issuer.usage(versions, cursor, () => undefined);
    if (gaps.some(({ code }) => code === 'usage_unsupported')) return UNSUPPORTED;
    if (Object.keys(cursor.counters ?? {}).length > 0) {
      // If the counters appeared to be reset at every reading, no quiet window could ever finish.
      const next = { ...cursor, hasMissed: false };
      await issuer.test(current);
      await issuer.usage(versions, next, () => undefined);
      ensure(!next.hasMissed, 'the epoch changed, a counter fell, or the counter in "countedAs" did not grow');
    }
    const other = gaps.find(({ code }) => code !== 'logins_unseen' && code !== 'sessions_unseen');
    const unseen = gaps.find(({ code }) => code === 'logins_unseen');
    if (other === undefined && unseen !== undefined)
      throw new LimitedSupport(`short connections may be missed: ${unseen.place}`);
    return ensure(other === undefined, `the usage data is incomplete: ${other?.code}`);
  },
  'enable works, also when repeated': ifChangesSupported(async (testRun, changes, value) => {
    await changes.enable(value);
    await changes.enable(value);
    await expectAccepted(testRun, value, true);
  }),
  'destroy works': ifChangesSupported((testRun, changes, value) => end(testRun, changes, 'destroy', value)),
  'disable and destroy succeed if the credential is gone': ifChangesSupported(async (testRun, changes, value) => {
    for (const action of ['disable', 'destroy'] as const) await end(testRun, changes, action, value);
  }),
};

/**
 * Runs the cases until one fails, removes the test credentials, and returns the results, with the cleanup last. A
 * failed case is a result and not an error. Rejects if the issuer cannot be opened at the start or closed at the end.
 */
export async function runIssuerContract(options: ContractOptions): Promise<readonly CaseResult[]> {
  const attempt = { seed: encodeHex(options.random(32)), sinceMs: options.clock.now() };
  const testRun: TestRun = { ...options, issuer: await options.open(), attempt, created: [], existing: new Set() };
  const results: CaseResult[] = [];
  const run = async (name: string, act: () => Outcome): Promise<boolean> => {
    const found = await act().then(
      (outcome): CaseResult => ({ name, result: outcome === UNSUPPORTED ? 'unsupported' : 'passed' }),
      (error: unknown): CaseResult => ({
        name,
        result: error instanceof LimitedSupport ? 'unsupported' : 'failed',
        cause: redact(testRun, describeError(error)),
      }),
    );
    results.push(found);
    options.onCase?.(found);
    return found.result !== 'failed';
  };
  for (const [name, act] of Object.entries(cases)) {
    const unlessStopped = async () =>
      options.signal?.aborted ? ensure(false, 'the test was interrupted') : act(testRun);
    if (!(await run(name, unlessStopped))) break;
  }
  await run('no test credential is left', () => cleanUp(testRun));
  await testRun.issuer.close?.();
  return results;
}

/** Wraps a case that changes the newest test credential. The case is unsupported if the issuer makes no changes. */
function ifChangesSupported(
  act: (testRun: TestRun, changes: Changes, value: string) => Outcome,
): (testRun: TestRun) => Outcome {
  return async (testRun) =>
    testRun.issuer.changes ? act(testRun, testRun.issuer.changes, testRun.created[0] ?? '') : UNSUPPORTED;
}

/** Creates and records a test credential. Throws if the current credential stops working as a result. */
async function create(testRun: TestRun): Promise<string> {
  const { issuer, current } = testRun;
  testRun.isCreating = true;
  const value = (await issuer.changes?.create(current, testRun.attempt)) ?? current;
  testRun.isCreating = false;
  ensure(secretOf(value) !== secretOf(current), 'it returned the current credential');
  testRun.created.unshift(value);
  testRun.existing.add(value);
  await testRun.save?.([...testRun.existing]);
  await expectCurrent(testRun);
  assertSuccessor(current, value);
  return value;
}

/**
 * Disables or destroys a test credential, and waits until it is rejected. Throws if the current credential stops
 * working, after trying to undo a `disable`.
 */
async function end(
  testRun: TestRun,
  changes: Changes,
  action: 'disable' | 'destroy',
  value: string,
  isUrgent = false,
): Promise<void> {
  try {
    await changes[action](value, { keep: [testRun.current], isUrgent });
    await expectAccepted(testRun, value, false);
  } finally {
    await expectCurrent(testRun).catch(async (error: unknown) => {
      if (action === 'disable') await changes.enable(value).catch(() => undefined);
      throw error;
    });
  }
  if (action === 'destroy' && testRun.existing.delete(value)) await testRun.save?.([...testRun.existing]);
}

/** Destroys all test credentials. Throws if one may remain, or if the current credential has been affected. */
async function cleanUp(testRun: TestRun): Promise<void> {
  const { issuer, current } = testRun;
  if (issuer.changes === undefined) return;
  // Repeating a failed `create` returns or removes the credential that it may have created.
  if (testRun.isCreating) await create(testRun).catch(() => undefined);
  for (const value of testRun.existing) {
    // Disable first, because that can be undone and shows whether the current credential depends on this one.
    if (!testRun.isCurrentAffected) await end(testRun, issuer.changes, 'disable', value).catch(() => undefined);
    if (testRun.isCurrentAffected) {
      const state = (await issuer.test(current)) ? 'works again' : 'is STILL REFUSED';
      throw new Error(`the current credential ${state}, and the test has destroyed nothing since it failed`);
    }
    await end(testRun, issuer.changes, 'destroy', value);
  }
  if (testRun.isCreating)
    ensure(
      (await expectListed(testRun, 0)) !== UNSUPPORTED,
      'create may have left a credential behind; look for it in the system that checks the credential',
    );
}

/** Throws and sets `isCurrentAffected` unless the current credential works. A test that fails counts as a rejection. */
async function expectCurrent(testRun: TestRun): Promise<void> {
  try {
    ensure(await testRun.issuer.test(testRun.current), 'the current credential stopped working');
  } catch (error) {
    testRun.isCurrentAffected = true;
    throw error;
  }
}

function expectAccepted(testRun: TestRun, value: string, isAccepted: boolean): Outcome {
  const problem = isAccepted ? 'the test credential is refused' : 'the test credential is still accepted';
  return eventually(testRun, async () => ensure((await testRun.issuer.test(value)) === isAccepted, problem));
}

/** Waits until `list` returns the current credential and exactly `unknown` others. Unsupported without `list`. */
function expectListed(testRun: TestRun, unknown: number): Outcome {
  return eventually(testRun, async () => {
    const listed = await testRun.issuer.list?.([testRun.current]);
    if (listed === undefined) return UNSUPPORTED;
    const others = listed.filter(({ isKnown }) => !isKnown);
    ensure(listed.length - others.length === 1, 'list must report exactly the current credential as known');
    // An id is not shown, because a faulty command may put a secret there that the test cannot redact.
    return ensure(
      others.length === unknown,
      `the number of other credentials in the list is ${others.length}, not ${unknown}`,
    );
  });
}

/** Retries `act` for up to `settleMs`. Before the test has created a credential, the first failure is final. */
async function eventually({ clock, settleMs, created }: TestRun, act: () => Outcome): Outcome {
  for (const endMs = clock.monotonic() + settleMs; ; await clock.sleep(POLL_MS)) {
    try {
      return await act();
    } catch (error) {
      if (created.length === 0 || clock.monotonic() >= endMs) throw error;
    }
  }
}

function ensure(isMet: boolean, problem: string): void {
  if (!isMet) throw new Error(problem);
}

/** Redacts all credentials, and also their wrong variants, which differ from them in only one character. */
function redact({ current, created }: TestRun, text: string): string {
  return createRedactor([current, ...created].flatMap((one) => [one, withWrongSecret(one)]).map(secretOf))(text);
}
