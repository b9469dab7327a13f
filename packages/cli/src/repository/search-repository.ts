/**
 * Searches a local configuration repository, and optionally its git history, for copies of a token. It also finds
 * references that pin an old version of the token or request `latest`, which a rotation can break. The hub provides
 * keyed digests of the token's versions for the search, and not the token itself.
 */
import { decodeBase64url } from '@rollcall/core/bytes';
import { createDigestSearch, searchedEncodings } from '@rollcall/core/search';
import type { SecretRow, TokenDigestsAnswer } from '@rollcall/protocol';
import { assertReadable } from '../input/input-file.ts';
import type { HistoryPlace, Omitted } from '../ports.ts';
import type { Context } from '../verb.ts';
import { findStoreReferences, referenceNameOf } from './store-references.ts';

export interface RepositoryCopies extends Omitted {
  /** The files that contain the token, with the version that each contains. */
  readonly copies: readonly { readonly path: string; readonly version: number }[];
  /**
   * The files that refer to an old version's number or to `latest`. If `store` is set, `version` is that external
   * store's own version id.
   */
  readonly references: readonly { readonly path: string; readonly version: string; readonly store?: string }[];
  readonly history: readonly CommittedCopy[];
  readonly covered: { readonly files: number; readonly commits: number; readonly encodings: readonly string[] };
  /** Whether the search has no gaps or unreadable paths, and the hub provided a digest for every version. */
  readonly isComplete: boolean;
}

/** The oldest commit in which a path contains this version. */
interface CommittedCopy extends HistoryPlace {
  readonly repository: string;
  readonly version: number;
  /**
   * Whether the version is not disabled yet. Nobody can remove a commit from every clone, so the copy matters until
   * then.
   */
  readonly isAccepted: boolean;
}

/**
 * Searches `directory` and returns the copies and references, along with what could not be searched. With
 * `withHistory`, also searches the history of each git repository in it. Throws if the directory is unreadable.
 */
export async function searchRepository(
  { io }: Pick<Context, 'io'>,
  { directory, withHistory }: { readonly directory: string; readonly withHistory: boolean },
  token: Pick<SecretRow, 'name' | 'versions' | 'stores'> & { readonly digests: TokenDigestsAnswer },
): Promise<RepositoryCopies> {
  await assertReadable({ io }, directory);
  const { name, versions, digests, stores = [] } = token;
  const uris = new Set(stores.map(({ uri }) => uri));
  const current = versions.findLast(({ state }) => state === 'current')?.version;
  const old = new Set(versions.filter(({ version }) => version !== current).map(({ version }) => String(version)));
  const copies = new Map<string, RepositoryCopies['copies'][number]>();
  const references = new Map<string, RepositoryCopies['references'][number]>();
  const findCopies = createDigestSearch(digests.words, decodeBase64url(digests.key) ?? new Uint8Array());
  const { files, repositories, ...omitted } = await io.files.search(directory, (path, piece) => {
    for (const { version } of findCopies(piece)) copies.set(`${path}\0${version}`, { path, version });
    // Files in `.git` are searched for copies, because a remote's URL may contain the token. They are not searched for
    // references, because a commit message that mentions a version configures nothing.
    if (path.includes('/.git/')) return;
    const text = piece.toString('latin1');
    const ofStores = [...uris].flatMap((store) =>
      findStoreReferences(text, store).map((version) => ({ version, store })),
    );
    for (const { version, store } of ofStores) {
      // A file rarely says which of several stores with the same name it means, so the current version of any of them
      // is fine.
      const isCurrent = stores.some(
        (one) => one.storeVersion === version && referenceNameOf(one.uri) === referenceNameOf(store),
      );
      if (!isCurrent) references.set(`${path}\0${version}\0${store}`, { path, version, store });
    }
    for (const version of findReferences(text, name)) {
      // A store that has the same name as the token numbers its versions independently, and was handled above.
      if (ofStores.some((one) => one.version === version)) continue;
      if (version === 'latest' || old.has(version)) references.set(`${path}\0${version}`, { path, version });
    }
  });

  const history = new Map<string, CommittedCopy>();
  const parts: Omitted[] = [omitted];
  let commits = 0;
  for (const repository of withHistory ? repositories : []) {
    const searched = await io.files.searchHistory(repository, (place, piece) => {
      for (const { version } of findCopies(piece)) {
        const key = `${repository}\0${place.path ?? place.commit}\0${version}`;
        const isAccepted = versions.find((row) => row.version === version)?.state !== 'disabled';
        if (!history.has(key)) history.set(key, { repository, ...place, version, isAccepted });
      }
    });
    commits += searched.commits;
    parts.push(searched);
  }

  const skipped = parts.flatMap((part) => part.skipped);
  const gaps = parts.flatMap((part) => part.gaps);
  if (files === 0) gaps.push({ code: 'nothing_searched', place: directory });
  return {
    copies: [...copies.values()],
    references: [...references.values()],
    history: [...history.values()],
    skipped,
    gaps,
    covered: { files, commits, encodings: searchedEncodings },
    isComplete: gaps.length + digests.guessable.length === 0 && skipped.every(({ reason }) => reason !== 'unreadable'),
  };
}

/**
 * Returns each version (a number or `latest`) that follows the name in the text, as in `NAME:latest`,
 * `secrets/NAME/versions/1`, or `name: NAME` with `version: 1` on the next line.
 */
export function findReferences(text: string, name: string): readonly string[] {
  const reference = new RegExp(
    `(?<![\\w-])${name}(?![\\w-])\\W{1,20}(?:versions?\\W{1,10})?(latest|\\d{1,9})\\b`,
    'gi',
  );
  return [...text.matchAll(reference)].map(([, version = '']) => version.toLowerCase());
}
