/** Tries each new database login from this host, while the hub asks for that. */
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

/** Rejects with the server's reason. */
export type TryLogin = (target: LoginTarget, signal: AbortSignal) => Promise<void>;

export interface LoginTestPorts {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly random: Random;
  readonly log: Pick<Log, 'info' | 'warn'>;
  readonly tryLogin: TryLogin;
  /** The address of a host that this machine cannot resolve. */
  readonly locate?: (secret: string, host: string) => Promise<string>;
  /** The assignments of the secrets that have both an issuer and a token file on this host. */
  readonly assignments: () => readonly Assignment[];
}

export interface LoginTests {
  update(request: { readonly secrets: readonly string[]; readonly withinMs: number } | undefined): void;
  readonly reports: ReportsPort;
}

type Outcome = Pick<NonNullable<HeartbeatBody['logins']>[number], 'result' | 'cause'>;

interface Change {
  /** A restored hub can use the number of a version again. */
  readonly key: string;
  readonly secret: string;
  readonly version: number;
  readonly next: LoginTarget;
  readonly current: LoginTarget;
}

/** The first and the longest pause. Only a refusal holds up the rotation. */
const RETRY_MS = { refused: [2_000, 60_000], untestable: [60_000, 86_400_000] } as const;

export function createLoginTests(ports: LoginTestPorts, signal: AbortSignal): LoginTests {
  const tests = new Map<string, { readonly stop: AbortController; outcome?: Outcome }>();
  const wakeup = createWakeup();
  const listChanges = (): Change[] => ports.assignments().flatMap((one) => changeOf(one) ?? []);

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
          const isNews = tests.get(change.key)?.outcome?.result !== outcome.result;
          tests.set(change.key, { stop, outcome });
          if (!isNews) return;
          logOutcome(ports.log, change, outcome);
          wakeup.notify();
        });
      }
    },
  };
}

async function repeatTest(
  { clock, tryLogin, locate }: LoginTestPorts,
  { secret, next, current }: Change,
  delayMs: number,
  signal: AbortSignal,
  report: (outcome: Outcome) => void,
): Promise<void> {
  const attempt = async (target: LoginTarget): Promise<void> =>
    tryLogin(locate ? { ...target, host: await locate(secret, target.host) } : target, signal);
  const failureOf = (target: LoginTarget): Promise<string | undefined> =>
    attempt(target).then(() => undefined, describeError);
  // Some servers count the control as a use of the old login, so it succeeds at most once.
  let hasControl = false;
  await clock.sleep(delayMs, signal);
  for (let round = 0; !signal.aborted; round += 1) {
    const failure = await failureOf(next);
    if (failure !== undefined && !signal.aborted) hasControl ||= (await failureOf(current)) === undefined;
    if (signal.aborted) return;
    if (failure === undefined) return report({ result: 'accepted' });
    const result = hasControl ? 'refused' : 'untestable';
    const cause = failure.replaceAll(next.password, '[redacted]').replaceAll(/[^\x20-\x7e]/g, '?');
    report({ result, cause: cause.slice(0, limits.placeCharacters) });
    const [firstMs, longestMs] = RETRY_MS[result];
    await clock.sleep(Math.min(firstMs * 2 ** round, longestMs), signal);
  }
}

function logOutcome(
  log: LoginTestPorts['log'],
  { secret: of, version }: Change,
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

function changeOf({ secret, epoch, accept, send }: Assignment): Change | undefined {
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
