/** Formats the result of `secret scan --repo`. */
import { citeCommand } from '@rollcall/core/internal/fixes';
import { countOf, printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import type { RepositoryGap } from '../ports.ts';
import type { RepositoryCopies } from '../repository/search-repository.ts';
import { formatNames, indented, type View } from './page.ts';
import { formatTable } from './table.ts';

export interface RepositoryScan extends RepositoryCopies {
  readonly secret: string;
  readonly guessable: readonly number[];
}

const gapNotes: Readonly<Record<RepositoryGap['code'], (places: string) => string>> = {
  nothing_searched: (places) => `No file was searched in ${places}. Check the path.`,
  file_too_large: (places) => `Too large to search, so check these files yourself: ${places}`,
  history_unreadable: (places) =>
    `git could not read the history of ${places}. Check that \`git log\` works there, or add --no-history.`,
  history_partial: (places) =>
    `${places} is a shallow or partial clone, so a part of its history was not searched. To search all of it, use a full clone.`,
};

/** Whether the only gaps are those that are normal in a CI job: a shallow or partial clone, or a container without git. */
export function lacksOnlyHistory({ gaps, skipped, guessable }: RepositoryScan): boolean {
  return (
    gaps.every(({ code, isGitMissing }) => code === 'history_partial' || isGitMissing === true) &&
    skipped.every(({ reason }) => reason !== 'unreadable') &&
    guessable.length === 0
  );
}

export function formatRepository(scan: RepositoryScan, directory: string, view: View, isVerbose: boolean): string[] {
  const { secret, copies, references, history, isComplete } = scan;
  const rows = [
    ...copies.map(({ path, version }) => [`version ${version}`, path]),
    ...references.map(({ path, version, store }) => [
      version === 'latest' ? 'reference to latest' : `reference to version ${version}`,
      store === undefined ? path : `${path} (${store})`,
    ]),
    ...history.map(({ repository, commit, path, version }) => [
      `version ${version} in history`,
      `${commit.slice(0, 12)}${path === null ? ' (message)' : `:${path}`}${repository === directory ? '' : ` in ${repository}`}`,
    ]),
  ].map((cells) => ({ cells }));
  const verdict = isComplete
    ? `No copies of ${secret} in ${printable(directory)}.`
    : lacksOnlyHistory(scan)
      ? `The search is incomplete: the files in ${printable(directory)} have no copies of ${secret}, but the history may.`
      : `The search is incomplete, so ${printable(directory)} may have copies of ${secret}.`;
  const finding = `Found ${secret} in ${countOf(rows.length, 'location')}.${isComplete ? '' : ' There may be more: the search is incomplete.'}`;
  return [
    view.style.bold(rows.length === 0 ? verdict : finding),
    ...(rows.length === 0 ? [] : ['', ...formatTable([{ title: 'FOUND' }, { title: 'FILE' }], rows, view.width)]),
    ...[...adviceOn(scan), ...coverageOf(scan, directory, isVerbose)].flatMap((note) => [
      '',
      ...indented(note, view, 0),
    ]),
  ];
}

function adviceOn({ secret, copies, references, history }: RepositoryScan): string[] {
  return [
    copies.length > 0 && 'Remove the token from the repository, and make programs read token files instead.',
    references.some(({ store }) => store !== undefined) &&
      `An old version in a store stops working when its token is disabled. A program that reads "latest" only at startup keeps the old token. Pin the store version from ${citeCommand('secret show', secret)}, and deploy again.`,
    references.some(({ store }) => store === undefined) &&
      'A reference to an old version breaks when that version is disabled. A reference to "latest" changes before all services accept the new version. Make these programs read token files instead.',
    history.some(({ isAccepted }) => isAccepted) &&
      `Anyone with a clone can read the token from the history. Replace it: ${citeCommand('rotation start', secret)}`,
    history.some(({ isAccepted }) => !isAccepted) && 'A disabled version in the history needs no action.',
  ].filter((note) => note !== false);
}

function coverageOf(
  { covered, gaps, skipped, guessable }: RepositoryScan,
  directory: string,
  isVerbose: boolean,
): string[] {
  const others = skipped.filter(({ path }) => !gaps.some(({ place }) => place === path));
  return [
    ...[...Map.groupBy(gaps, ({ code }) => code)].map(([code, alike]) =>
      gapNotes[code](formatNames(alike.map(({ place }) => printable(place)))),
    ),
    guessable.length > 0 &&
      `Skipped version ${guessable.join(', ')}: the hub does not share digests of guessable tokens. Put the token in a file and run: \`grep -rlFf FILE ${shellWord(printable(directory))}\``,
    others.length > 0 &&
      `Skipped: ${formatNames(others.map(({ path, reason }) => `${printable(path)} (${reason.replace('_', ' ')})`))}`,
    `Searched ${countOf(covered.files, 'file')} and ${countOf(covered.commits, 'commit')}, excluding node_modules.`,
    isVerbose && `Encodings: ${covered.encodings.join(', ')}`,
  ].filter((note) => note !== false);
}
