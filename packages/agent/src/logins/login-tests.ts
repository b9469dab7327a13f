/**
 * Tests whether a new database login works from this host, before a rotation switches the host's programs to it. The
 * hub requests the tests in its heartbeat responses, and heartbeats report one result for each secret:
 * - `pending`: there is no result yet.
 * - `accepted`: the new login works.
 * - `refused`: the new login fails although the current one has worked. This blocks the rotation.
 * - `untestable`: both logins fail, so the test shows nothing, and the rotation continues.
 */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { type LoginTarget, loginTargetOf } from '@rollcall/core/internal/login-test';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { AcceptedVersion, Assignment } from '@rollcall/core/seal';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup, plainReport } from '../reports/reports.ts';

/** Logs in to the database once. Rejects with the server's reason. */
export type TryLogin = (target: LoginTarget, signal: AbortSignal) => Promise<void>;

export interface LoginTestPorts {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly random: Random;
  readonly log: Pick<Log, 'info' | 'warn'>;
  readonly tryLogin: TryLogin;
  /** Returns the address to connect to, for a database host name that this machine cannot resolve. */
  readonly locate?: (secret: string, host: string) => Promise<string>;
  /** The assignments of the secrets that have both an issuer and a token file on this host. */
  readonly assignments: () => readonly Assignment[];
}

export interface LoginTests {
  /**
   * Starts a test for each requested secret that has a new login, and stops all other tests. Each test begins after a
   * random delay of up to `withinMs`. `undefined` stops all tests.
   */
  update(request: { readonly secrets: readonly string[]; readonly withinMs: number } | undefined): void;
  readonly reports: ReportsPort;
}

type Outcome = Pick<NonNullable<HeartbeatBody['logins']>[number], 'result' | 'cause'>;

interface LoginChange {
  /**
   * Identifies the test. It includes the epoch, because a hub that was restored from a backup can reuse a version
   * number.
   */
  readonly key: string;
  readonly secret: string;
  readonly version: number;
  readonly next: LoginTarget;
  readonly current: LoginTarget;
}

/**
 * The first and the longest delay between attempts. A refusal is retried sooner, because only it blocks the rotation.
 */
const RETRY_MS = { refused: [2_000, 60_000], untestable: [60_000, 86_400_000] } as const;

/**
 * Creates the tests, which run in the background once `update` requests them, until `signal` aborts. A changed result
 * is logged, and triggers an early heartbeat.
 */
export function createLoginTests(ports: LoginTestPorts, signal: AbortSignal): LoginTests {
  const tests = new Map<string, { readonly stop: AbortController; outcome?: Outcome }>();
  const wakeup = createWakeup();
  const listChanges = (): LoginChange[] => ports.assignments().flatMap((one) => changeOf(one) ?? []);

  const take: ReportsPort['take'] = () => {
    wakeup.wake();
    const logins = listChanges().map(({ key, secret, version }) => ({
      secret,
      version,
      ...(tests.get(key)?.outcome ?? { result: 'pending' }),
    }));
    return logins.length === 0 ? {} : { logins };
  };

  return {
    reports: { ...plainReport(take), news: wakeup.wait },
    update(request) {
      const due = request === undefined ? [] : listChanges().filter(({ secret }) => request.secrets.includes(secret));
      for (const [key, { stop }] of tests) {
        if (due.some((change) => change.key === key)) continue;
        stop.abort();
        tests.delete(key);
      }
      for (const change of due.filter(({ key }) => !tests.has(key))) {
        const stop = new AbortController();
        tests.set(change.key, { stop });
        const delayMs = Math.floor(((ports.random(1)[0] ?? 0) / 256) * (request?.withinMs ?? 0));
        void repeatTest(ports, change, delayMs, AbortSignal.any([signal, stop.signal]), (outcome) => {
          const hasResultChanged = tests.get(change.key)?.outcome?.result !== outcome.result;
          tests.set(change.key, { stop, outcome });
          if (!hasResultChanged) return;
          logOutcome(ports.log, change, outcome);
          wakeup.notify();
        });
      }
    },
  };
}

/**
 * Tries the new login with exponential backoff until it works or `signal` aborts, and reports the outcome of each
 * attempt.
 */
async function repeatTest(
  { clock, tryLogin, locate }: LoginTestPorts,
  { secret, next, current }: LoginChange,
  delayMs: number,
  signal: AbortSignal,
  report: (outcome: Outcome) => void,
): Promise<void> {
  const attempt = async (target: LoginTarget): Promise<void> =>
    tryLogin(locate ? { ...target, host: await locate(secret, target.host) } : target, signal);
  const failureOf = (target: LoginTarget): Promise<string | undefined> =>
    attempt(target).then(() => undefined, describeError);
  // The current login is the control that distinguishes a refusal from an unreachable server. Some servers count it as
  // a use of the old login, so it is not tried again after one success.
  let currentLoginHasWorked = false;
  await clock.sleep(delayMs, signal);
  for (let round = 0; !signal.aborted; round += 1) {
    const failure = await failureOf(next);
    if (failure !== undefined && !signal.aborted) currentLoginHasWorked ||= (await failureOf(current)) === undefined;
    if (signal.aborted) return;
    if (failure === undefined) return report({ result: 'accepted' });
    const result = currentLoginHasWorked ? 'refused' : 'untestable';
    const cause = failure.replaceAll(next.password, '[redacted]').replaceAll(/[^\x20-\x7e]/g, '?');
    report({ result, cause: cause.slice(0, limits.placeCharacters) });
    const [firstMs, longestMs] = RETRY_MS[result];
    await clock.sleep(Math.min(firstMs * 2 ** round, longestMs), signal);
  }
}

function logOutcome(
  log: LoginTestPorts['log'],
  { secret: of, version }: LoginChange,
  { result, cause = '' }: Outcome,
): void {
  if (result === 'accepted') log.info('the new login works from this host', { of, version });
  else if (result === 'refused')
    log.warn('only the old login works from this host; configure the database to allow the new login', {
      of,
      version,
      cause,
    });
  else
    log.warn(
      'the agent cannot log in with either version, so this host switches to the new one without a successful test',
      { of, version, cause },
    );
}

/**
 * Returns the current and the next login if the host accepts a newer version than it sends. Returns `undefined`
 * otherwise, or if either value is not a database login that can be tested.
 */
function changeOf({ secret, epoch, accept, send }: Assignment): LoginChange | undefined {
  const newer = accept.find(({ version }) => version > send);
  if (newer === undefined) return undefined;
  const [next, current] = [newer, accept.find(({ version }) => version === send)].map(targetOf);
  return (
    next && current && { key: `${secret} ${epoch} ${newer.version}`, secret, version: newer.version, next, current }
  );
}

function targetOf(accepted: AcceptedVersion | undefined): LoginTarget | undefined {
  return accepted?.value instanceof SecretBytes ? loginTargetOf(decodeUtf8(accepted.value.reveal()) ?? '') : undefined;
}
