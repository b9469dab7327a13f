/** `rollcall secret scan` and `dismiss`: copies of a shared token that must be replaced before a version is disabled. */
import { RollcallError } from '@rollcall/core/errors';
import { parseHostId, parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { routes, type ScanAnswer } from '@rollcall/protocol';
import { formatNames } from '../../output/page.ts';
import { formatRepository, lacksOnlyHistory } from '../../output/repository-scan.ts';
import { formatScan, isCompleteScan, isOpen } from '../../output/scan.ts';
import { formatCoverage } from '../../output/scan-coverage.ts';
import { searchRepository } from '../../search-repository.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Result } from '../../verb.ts';

interface ScanOptions {
  readonly repo?: string;
  readonly history?: boolean;
  readonly verbose?: boolean;
}

export const scan = defineVerb<ScanOptions>({
  usage: 'scan <secret>',
  summary: 'Find copies of a shared token',
  details:
    'Searches the hosts to which the token is assigned, or a local repository. Exits 3 if it finds copies or the search is incomplete.',
  examples: ['rollcall secret scan fleet-token', 'rollcall secret scan fleet-token --repo ./infrastructure'],
  options: [
    { flags: '--repo <dir>', description: 'search this local directory and its git history instead of the hosts' },
    { flags: '--history', description: 'with --repo, exit 3 if history is missing, as in a shallow clone' },
    { flags: '--no-history', description: 'with --repo, search only the current files' },
    { flags: '--verbose', description: 'also show what was searched, and in which encodings' },
  ],
  run: (context, [text], { repo, ...options }) => {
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

async function scanHosts(context: Context, name: string, { verbose: isVerbose = false }: ScanOptions): Promise<Result> {
  const { clock } = context.io;
  const params = { name };
  let answer = await context.hub().call(routes.scanHosts, { params });
  const endMs = clock.monotonic() + WAIT_MS;
  let lastLine = '';
  for (let waiting = waitingFor(answer); waiting.length > 0; waiting = waitingFor(answer)) {
    const line = `searching ${formatNames(waiting)}`;
    if (line !== lastLine) context.progress(line);
    lastLine = line;
    if (clock.monotonic() >= endMs) break;
    await clock.sleep(limits.watchIntervalMs);
    answer = await context.hub().call(routes.showScan, { params });
  }
  const hasCopies = answer.hosts.some(({ copies, more }) => more > 0 || copies.some((copy) => isOpen(copy, answer)));
  const isComplete = isCompleteScan(answer);
  return {
    json: { ...answer, isComplete },
    text: [...formatScan(answer, context.view), ...formatCoverage(answer, context.view, { isVerbose, hasCopies })],
    ...(hasCopies ? { exit: 3, failure: new RollcallError('copies_found') } : {}),
    ...(hasCopies || isComplete ? {} : { exit: 3, failure: new RollcallError('scan_incomplete') }),
  };
}

/** A host learns of the scan in one heartbeat, may wait out the pause between scans, and reports in a later one. */
const WAIT_MS = limits.scanMs + limits.scanPauseMs + 3 * limits.heartbeatMaxMs;

function waitingFor({ hosts }: ScanAnswer): readonly string[] {
  return hosts.filter(({ isOnline, isPending }) => isOnline && isPending).map(({ host }) => host);
}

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
