/**
 * Reads the history of a git repository for the CLI's search for committed secrets. Each version of each file, and each
 * commit and tag message, is read once. It runs only git's plumbing commands, which use no filters or hooks.
 *
 * A "gap" in the result describes a part of the history that could not be searched.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { limits } from '@rollcall/core/limits';
import { visitLayers } from '@rollcall/core/search';
import type { HistoryPlace, RepositoryGap, SearchedHistory, SkippedPath } from '../ports.ts';
import { HEAD_BYTES, mayBeText } from './search-directory.ts';

/** Lists commits oldest first, each followed by the objects that it added. `--reflog` includes the stashes. */
const LIST_OBJECTS = [
  'rev-list',
  '--objects',
  '--all',
  '--reflog',
  '--reverse',
  '--in-commit-order',
  '--missing=print',
];
/** Succeeds if the repository is a partial clone. */
const FIND_PROMISOR = ['config', '--get-regexp', '^(remote[.].*[.]promisor|extensions[.]partialclone)$', '!^false$'];
const PRINT_OBJECTS = ['cat-file', '--buffer', '--batch=%(objectname) %(objecttype) %(objectsize) %(rest)'];

/**
 * Calls `visit` with the content of each file version and message, possibly in several pieces. For a subdirectory of a
 * repository, only that subdirectory's history is read.
 *
 * Returns the number of commits, the objects that were skipped as too large, and the gaps: `history_unreadable` if git
 * fails or is missing, `history_partial` for a shallow or partial clone, and `file_too_large` for each skipped object
 * that may be text. A failure of git does not throw.
 */
export async function searchHistory(
  directory: string,
  visit: (place: HistoryPlace, piece: Buffer) => void,
): Promise<SearchedHistory> {
  // In a git hook, GIT_DIR points to the hook's own repository, so it is unset. The empty list of allowed protocols
  // prevents a partial clone from fetching missing objects.
  const env = { ...process.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined, GIT_ALLOW_PROTOCOL: '' };
  const options = { cwd: directory, env };
  const about = spawnSync('git', ['rev-parse', '--is-shallow-repository', '--show-prefix'], options);
  const unreadable: RepositoryGap = { code: 'history_unreadable', place: directory };
  if (about.status !== 0) {
    const isGitMissing = (about.error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
    return { commits: 0, skipped: [], gaps: [isGitMissing ? { ...unreadable, isGitMissing } : unreadable] };
  }
  const [shallow, prefix = ''] = about.stdout.toString().split('\n');

  const scope = prefix === '' ? [] : ['--full-history', '--', '.'];
  const list = spawn('git', [...LIST_OBJECTS, ...scope], { ...options, stdio: ['ignore', 'pipe', 'ignore'] });
  const print = spawn('git', PRINT_OBJECTS, { ...options, stdio: ['pipe', 'pipe', 'ignore'] });
  list.stdout.pipe(print.stdin).on('close', () => list.stdout.destroy());
  print.stdin.on('error', () => undefined);
  const successes = Promise.all([list, print].map(succeeds));

  const skipped: SkippedPath[] = [];
  const gaps: RepositoryGap[] = [];
  let lacksObjects = false;
  let commits = 0;
  let commit = '';
  for await (const { id, type, name, size, content } of readObjects(print.stdout)) {
    lacksObjects ||= type === 'missing';
    if (type === 'commit') [commit, commits] = [id, commits + 1];
    if (type === 'missing' || type === 'tree') continue;
    const place = type === 'blob' ? { commit, path: name } : { commit: id, path: null };
    const visitPiece = (piece: Buffer) => {
      visit(place, piece);
      return false;
    };
    if (content.length === size && visitLayers(content, visitPiece) === 'read') continue;
    const path = `${commit}:${name}`;
    skipped.push({ path, reason: 'too_large' });
    if (mayBeText(content.subarray(0, HEAD_BYTES))) gaps.push({ code: 'file_too_large', place: path });
  }
  const hasFailed = (await successes).includes(false) || lacksObjects;
  // Only a partial clone lacks objects on purpose. Any other repository with missing objects is damaged.
  const isPartial = hasFailed && spawnSync('git', FIND_PROMISOR, options).status === 0;
  if (hasFailed && !isPartial) gaps.push(unreadable);
  if (isPartial || shallow === 'true') gaps.push({ code: 'history_partial', place: directory });
  return { commits, skipped, gaps };
}

function succeeds(child: ChildProcess): Promise<boolean> {
  return new Promise((resolve) => {
    child.once('error', () => resolve(false));
    child.once('exit', (status) => resolve(status === 0));
  });
}

interface GitObject {
  readonly id: string;
  readonly type: string;
  readonly name: string;
  readonly size: number;
  /** Only the beginning, if the object is too large. */
  readonly content: Buffer;
}

/**
 * Parses the output of `git cat-file --batch`. Each object is a header line, the content and a newline. A missing
 * object has only the header.
 */
async function* readObjects(output: AsyncIterable<Buffer>): AsyncGenerator<GitObject> {
  let rest: Buffer = Buffer.alloc(0);
  let object: GitObject | undefined;
  let received = 0;
  for await (const chunk of output) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length > 0) {
      if (object === undefined) {
        const end = rest.indexOf('\n');
        if (end === -1) break;
        object = parseHeader(rest.toString('utf8', 0, end));
        received = 0;
        rest = rest.subarray(object.type === 'missing' ? end : end + 1);
      }
      const taken = Math.min(rest.length, object.size + 1 - received);
      if (received < object.content.length) rest.copy(object.content, received, 0, taken);
      received += taken;
      rest = rest.subarray(taken);
      if (received <= object.size) break;
      yield object;
      object = undefined;
    }
  }
}

function parseHeader(line: string): GitObject {
  const [id = '', type = '', bytes = '0', ...name] = line.split(' ');
  const size = Number(bytes);
  return {
    id,
    type,
    name: name.join(' '),
    size,
    content: Buffer.alloc(size > limits.scanFileBytes ? HEAD_BYTES : size),
  };
}
