/**
 * Describes the dependents of a secret and their problems in words, for the command line and the dashboard. A dependent
 * is a service, a secret store or an issuer (the agent component that manages a database login or an API key) that
 * relies on the secret.
 */
import { type Dependent, dependentId, UNLISTED } from '../dependents/dependent.ts';
import { agentRows } from '../error-rows/agent.ts';
import { checkRows } from '../error-rows/checks.ts';
import { hubRows } from '../error-rows/hub.ts';
import { issuerRows } from '../error-rows/issuers.ts';
import { kubernetesRows } from '../error-rows/kubernetes.ts';
import { managedFileRows } from '../error-rows/managed-files.ts';
import { pauseRows } from '../error-rows/pauses.ts';
import { requestRows } from '../error-rows/requests.ts';
import { runRows } from '../error-rows/run.ts';
import { serviceRows } from '../error-rows/services.ts';
import { storeRows } from '../error-rows/stores.ts';
import { formatText } from '../remedies/fill.ts';
import type { Remedy } from '../remedies/remedy.ts';
import { subjectOfCause } from './subjects.ts';

type Row = Omit<Dependent, 'sinceMs'>;

/** Returns a dependent's display name, such as `service api on web-1`. It contains untrusted text from hosts. */
export function nameDependent({ kind, name, path, host, pool, uri, count }: Row): string {
  if (host === null && name === UNLISTED)
    return `${count === undefined ? 'unlisted dependents' : `${count} more ${kind}s`}${pool === null ? '' : ` of pool ${pool}`}`;
  const what = kind === 'issuer' ? kind : path === undefined ? `${kind} ${uri ?? name}` : `file ${path}`;
  return host === null ? what : `${what} on ${host}`;
}

const retire = '`rollcall secret retire-dependent SECRET DEPENDENT --reason TEXT`';
const askAgent = 'Run `rollcall agent status` on HOST.';
const probe = 'Run `rollcall agent probe` on HOST, and make the service check requests against its token file.';

/** The description and the fix for each problem code. `describeDependent` fills in SECRET, HOST and DEPENDENT. */
const texts: ReadonlyMap<string, readonly [sentence: string, fix: string]> = new Map([
  [
    'store_orphaned',
    [
      'No agent updates this store any more.',
      `Add the store to \`token_files\` on a host that has the secret. If nothing reads the store, retire it: ${retire}.`,
    ],
  ],
  [
    'service_vanished',
    [
      'The service’s host has vanished. The service may still be running, but it receives no new version.',
      `If the service is running, start the agent on its host. Otherwise, retire the service: ${retire}.`,
    ],
  ],
  [
    'dependents_forgotten',
    [
      'The list of dependents was full or damaged.',
      `Check that each store and service has an agent, then run ${retire}.`,
    ],
  ],
  [
    'issuer_gone',
    [
      'The issuer’s host is evicted, suspended or no longer registered, so the secret cannot be rotated.',
      'List the secret under `issuers` on another host, restart that agent, and run `rollcall secret issuer SECRET NEW_HOST`.',
    ],
  ],
  [
    'issuer_silent',
    [
      'The issuer is not reporting to the hub.',
      'Check that the agent on HOST is running, and lists the secret under `issuers`.',
    ],
  ],
  [
    'issuer_problem',
    ['The issuer reports a failure.', 'Fix the cause, then check with `rollcall rotation plan SECRET`.'],
  ],
  ['version_rejected', ['The service rejects the token that callers send.', probe]],
  ['version_accepted', ['The service accepts a disabled version.', probe]],
  ['any_token_accepted', ['The service accepts any token.', probe]],
  ['service_not_probed', ['The service has not been probed yet.', `Wait a few heartbeats. ${askAgent}`]],
  [
    'probe_missing',
    ['Nothing probes this service.', 'Add `probe_url` or `probe_command` to its entry in `token_files`.'],
  ],
  [
    'verifier_idle',
    ['The hub probes this URL only during rotations.', 'To monitor it at all times, run an agent on its machine.'],
  ],
  ['host_offline', ['Its host is offline.', askAgent]],
  ['host_suspended', ['Its host is suspended.', 'If you trust the host again, run `rollcall host resume HOST`.']],
  ['report_missing', ['Its host has not reported since it rejoined.', askAgent]],
]);

/**
 * The description and the fix for each error that an agent can report for a dependent. Only these tables are imported,
 * because the complete table of errors would be a fifth of the dashboard's size.
 */
const reported: ReadonlyMap<string, readonly [sentence: string, fix: string | Remedy]> = new Map(
  Object.entries({
    ...agentRows,
    ...checkRows,
    ...hubRows,
    ...issuerRows,
    ...kubernetesRows,
    ...requestRows,
    ...runRows,
    ...serviceRows,
    ...storeRows,
    ...managedFileRows,
    ...pauseRows,
  }).map(([code, row]) => [code, [row[2], row[3]]]),
);

/**
 * Returns a sentence about a dependent's problem and the fix for it, or `undefined` if it has no problem. Commands are
 * in backticks. An unknown problem code gets a general description.
 */
export function describeDependent(row: Row): { readonly sentence: string; readonly fix: string } | undefined {
  const { problem, cause, health } = row;
  if (problem === null) return undefined;
  const other = health === 'pending' ? 'The agent is updating it.' : `The agent reports ${problem}.`;
  const [sentence, fix] = texts.get(problem) ?? reported.get(problem) ?? [other, askAgent];
  const facts: Record<string, string | null> = { SECRET: row.secret, HOST: row.host, DEPENDENT: dependentId(row) };
  return {
    sentence: cause === undefined ? sentence : `${sentence.slice(0, -1)} (${cause.replaceAll('`', "'")}).`,
    fix:
      typeof fix === 'string'
        ? fix.replaceAll(/\b(?:SECRET|HOST|DEPENDENT)\b/g, (word) => facts[word] ?? word)
        : formatText(fix.text, {
            ...subjectOfCause({ code: problem, place: cause, path: row.path }),
            secret: row.secret,
            serviceName: row.path === undefined ? row.name : undefined,
            host: row.host ?? undefined,
          }),
  };
}
