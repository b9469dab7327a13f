/**
 * `rollcall secret scan` and `rollcall secret dismiss`. A scan searches hosts or a local repository for copies of a
 * secret that Rollcall does not update. A program that reads such a copy fails once the old version is disabled.
 * Dismissing a copy marks it as unused, so that it no longer blocks rotations.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/kind-profiles';
import { parseHostId, parseSecretName } from '@rollcall/core/keys';
import { type PlanAnswer, routes, type ScanAnswer } from '@rollcall/protocol';
import { searchHosts } from '../../hub/search-hosts.ts';
import { formatRepository, lacksOnlyHistory } from '../../output/repository-scan.ts';
import { formatScan, isCompleteScan, isOpen, listScanFixes } from '../../output/scan.ts';
import { formatScanOfAll, groupByHost, listFixes } from '../../output/scan-all.ts';
import { formatCoverage } from '../../output/scan-coverage.ts';
import { isDialog } from '../../questions/ask.ts';
import { warn } from '../../questions/confirm-change.ts';
import { searchRepository } from '../../repository/search-repository.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Result } from '../../verb.ts';

interface ScanOptions {
  readonly repo?: string;
  readonly history?: boolean;
  readonly verbose?: boolean;
}

export const scan = defineVerb<ScanOptions>({
  usage: 'scan [secret]',
  summary: 'Find copies of a shared token',
  details:
    'Searches the hosts to which the token is assigned, or a local repository. Without a name, searches the hosts for all secrets, and lists the programs that have a copy. Exits 3 if it finds copies or the search is incomplete.',
  examples: [
    'rollcall secret scan',
    'rollcall secret scan fleet-token',
    'rollcall secret scan fleet-token --repo ./infrastructure',
  ],
  options: [
    { flags: '--repo <dir>', description: 'search this local directory and its git history instead of the hosts' },
    { flags: '--history', description: 'with --repo, exit 3 if history is missing, as in a shallow clone' },
    { flags: '--no-history', description: 'with --repo, search only the current files' },
    { flags: '--verbose', description: 'also show what was searched, and in which encodings' },
  ],
  run: (context, [text], { repo, ...options }) => {
    if (text === undefined && (repo ?? options.verbose) !== undefined)
      throw usageError(`${repo === undefined ? '--verbose' : '--repo'} requires the name of a secret`);
    if (text === undefined) return scanAll(context);
    const name = parseSecretName(text);
    return repo === undefined ? scanHosts(context, name, options) : scanRepository(context, name, repo, options);
  },
});

export const dismiss = defineVerb<{ readonly reason: string }>({
  usage: 'dismiss <secret> <copy>',
  summary: 'Mark a copy of a shared token as unused',
  details: 'A dismissed copy does not block rotations.',
  examples: [
    'rollcall secret dismiss fleet-token web-1:/root/notes.txt --reason "unused"',
    'rollcall secret dismiss fleet-token web-1:812 --reason "unused"   (a process)',
  ],
  options: [{ flags: '--reason <text>', description: 'reason for the audit log', required: true }],
  run: async (context, [text, copy = ''], { reason }) => {
    const name = parseSecretName(text);
    const at = copy.indexOf(':');
    if (at < 1) throw usageError('the copy must be HOST:PATH or HOST:PID', 'See `rollcall secret scan`.');
    const body = { host: parseHostId(copy.slice(0, at)), place: copy.slice(at + 1), reason };
    const answer = await context.hub().call(routes.dismissCopy, { params: { name }, body });
    return { json: answer, text: [`${copy} no longer blocks rotations of ${name}.`] };
  },
});

/** Has the agents search for one secret, and reports the copies and what the search covered. */
async function scanHosts(context: Context, name: string, { verbose: isVerbose = false }: ScanOptions): Promise<Result> {
  const [answer] = (await searchHosts(context, [name])) as [ScanAnswer];
  const hasCopies = hasOpenCopies(answer);
  const isComplete = isCompleteScan(answer);
  return {
    json: { ...answer, fixes: listScanFixes(answer), isComplete },
    text: [...formatScan(answer, context.view), ...formatCoverage(answer, context.view, { isVerbose, hasCopies })],
    ...evaluateScan(context, hasCopies, isComplete),
  };
}

/**
 * Has the agents search for all shared secrets, and reports the copies by host, with the next commands to run. Throws
 * `scan_incomplete` if no host has a secret to search for.
 */
async function scanAll(context: Context): Promise<Result> {
  const { secrets } = await context.hub().call(routes.listSecrets);
  const names = secrets.map(({ name }) => name).filter((name) => versionRulesOf(name).isShared);
  const answers = (await searchHosts(context, names)).filter(({ hosts }) => hosts.length > 0);
  if (answers.length === 0)
    throw new RollcallError('scan_incomplete', {
      hint: 'No host has a secret to search for. Run `rollcall secret import` first.',
    });
  const hosts = groupByHost(answers);
  const isComplete = answers.every(isCompleteScan);
  // Suggest a rotation only for a secret that is still on its first version, or that has copies to fix. Adding one
  // application is no reason to rotate the secrets of the others again.
  const isNeverRotated = (name: string): boolean =>
    secrets.some(
      (one) => one.name === name && one.versions.every(({ state, version }) => state !== 'current' || version === 1),
    );
  const plans = await readPlans(
    context,
    answers.filter((one) => isNeverRotated(one.secret) || hasOpenCopies(withoutLeaked(one))),
  );
  const hasCopies = answers.some(hasOpenCopies);
  const { connect, scan: again, start, plan } = listFixes(hosts, answers, plans);
  return {
    json: { secrets: answers, hosts, fixes: [...connect, ...again, ...start, ...plan], isComplete },
    text: formatScanOfAll(hosts, answers, plans, context.view),
    ...evaluateScan(context, hasCopies, isComplete),
  };
}

/**
 * Fetches the rotation plan of each secret. If the hub cannot plan a rotation, warns and omits that plan, because the
 * scan's findings are useful without it.
 */
async function readPlans(context: Context, answers: readonly ScanAnswer[]): Promise<PlanAnswer[]> {
  const plans: PlanAnswer[] = [];
  for (const { secret: name } of answers) {
    try {
      plans.push(await context.hub().call(routes.planRotation, { params: { name } }));
    } catch (error) {
      if (!isRollcallError(error)) throw error;
      warn(context, `could not plan the rotation of ${name} (${error.code}).`);
    }
  }
  return plans;
}

/** Whether a host has a copy that still needs a fix, or has more copies than it could list. */
function hasOpenCopies(answer: ScanAnswer): boolean {
  return answer.hosts.some(({ copies, more }) => more > 0 || copies.some((copy) => isOpen(copy, answer)));
}

/** Removes the copies of leaked versions, which another rotation would not replace. */
function withoutLeaked(answer: ScanAnswer): ScanAnswer {
  const hosts = answer.hosts.map((host) => ({ ...host, copies: host.copies.filter(({ isLeaked }) => !isLeaked) }));
  return { ...answer, hosts };
}

/** Returns exit code 3 if the scan found copies or was incomplete, with the error to report. */
function evaluateScan(context: Context, hasCopies: boolean, isComplete: boolean): Pick<Result, 'exit' | 'failure'> {
  // An operator on a terminal has just read the findings and their next steps, so an error would only repeat them.
  if (hasCopies && isDialog(context)) return { exit: 3 };
  if (hasCopies) return { exit: 3, failure: new RollcallError('copies_found') };
  return isComplete ? {} : { exit: 3, failure: new RollcallError('scan_incomplete') };
}

/**
 * Searches a local directory and its git history, using digests of the secret that the hub supplies. Exits 3 with
 * `copies_found` or `scan_incomplete`. A version in the history counts as a copy only while it is still accepted.
 * Missing history makes the scan incomplete only with an explicit `--history`.
 */
async function scanRepository(
  context: Context,
  name: string,
  directory: string,
  { history, verbose: isVerbose = false }: ScanOptions,
): Promise<Result> {
  const params = { name };
  const { versions, stores = [] } = await context.hub().call(routes.showSecret, { params });
  const digests = await context.hub().call(routes.tokenDigests, { params });
  const found = await searchRepository(
    context,
    { directory, withHistory: history !== false },
    { name, versions, stores, digests },
  );
  const json = { secret: name, ...found, guessable: digests.guessable };
  const text = formatRepository(json, directory, context.view, isVerbose);
  const isEnough = found.isComplete || (history === undefined && lacksOnlyHistory(json));
  if (found.copies.length + found.references.length > 0 || found.history.some(({ isAccepted }) => isAccepted)) {
    return { json, text, exit: 3, failure: new RollcallError('copies_found') };
  }
  return isEnough ? { json, text } : { json, text, exit: 3, failure: new RollcallError('scan_incomplete') };
}
