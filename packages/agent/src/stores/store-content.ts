/**
 * Computes what a store (a secret manager, a Kubernetes Secret or a command) should contain. The values are the files
 * that a token directory would have, such as `send` and `accept`, placed under the keys that the store's `content`
 * setting maps them to.
 *
 * The input is the host's assignment, which lists the versions of the secret to accept, send and refuse. The result
 * also describes the content for each of those versions alone, so that `plan-store.ts` can recognize an old value.
 */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { storeProviderOf } from '@rollcall/platforms/internal/stores';
import type { Entries } from '@rollcall/platforms/secret-store';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { aliasFileNames } from '../legacy/token-file-aliases.ts';
import {
  type FilledTemplate,
  type Projection,
  projectAssignment,
  type TokenFileContent,
  withdrawn,
} from '../token-files/project-assignment.ts';
import { assertWholeLogin, contentFor, withFields } from './field-keys.ts';
import { digestsOfTokens } from './searched-stores.ts';
import { joinTokens } from './spelling.ts';

export interface WantedContent extends Pick<Projection, 'epoch' | 'revision' | 'version'> {
  /** The values to store, by key. */
  readonly entries: Entries;
  /** Keys that must not exist now, because the agent writes them only in other phases of a rotation. */
  readonly absentKeys: readonly string[];
  /** Identifies this content. It changes whenever the assignment or the entries change. */
  readonly stamp: string;
  readonly tokenDigests: readonly string[];
  /** For each token that the assignment accepts or refuses: the entries if that token were the only one. */
  readonly known: readonly KnownContent[];
  /** Computes such entries for any other token, for example a retired one. */
  readonly entriesFor: (version: number, token: Uint8Array) => Entries;
}

/** One version of the secret, and the entries by which the agent recognizes it in the store. */
export interface KnownContent {
  readonly version: number;
  readonly token: Uint8Array;
  readonly isAccepted: boolean;
  readonly entries: Entries;
}

/**
 * Returns the store's content for a projection (the rendered files). `held` is the assignment that was projected, or
 * `undefined` for a certificate, in which case `known` is empty.
 */
export function wantedContent(
  config: TokenFileConfig,
  { content, epoch, revision, version }: Projection,
  held: Assignment | undefined,
  template: FilledTemplate | undefined,
): WantedContent {
  const entries = underKeys(config, content);
  const entriesFor: WantedContent['entriesFor'] = (send, token) => {
    if (held === undefined) return new Map();
    const accept = [{ version: send, value: new SecretBytes('token', token) }];
    return entriesOfSender(config, { ...held, send, accept, refuse: [] }, template);
  };
  const isWholeDirectory = held !== undefined && !config.sendOnly && config.store?.content === undefined;
  const known = held === undefined ? [] : knownContents(held, entriesFor);
  return {
    epoch,
    revision,
    version,
    entries,
    entriesFor,
    absentKeys: isWholeDirectory ? aliasFileNames.filter((name) => !entries.has(name)) : [],
    stamp: `${epoch} ${revision} ${digestOfEntries(entries)}`,
    known,
    tokenDigests: digestsOfTokens(held, entries),
  };
}

/** Returns `wanted` with `retired`, old tokens that the hub has identified, added to the known ones. */
export function withRetired(wanted: WantedContent, retired: readonly KnownContent[]): WantedContent {
  return { ...wanted, known: [...wanted.known, ...retired] };
}

/**
 * Throws `store_misconfigured` if the `content` setting refers to a file that this secret does not have, or fails
 * `assertWholeLogin`. Which files exist depends on the secret, so only the running agent can check this.
 */
export function assertContent(config: TokenFileConfig, projection: Projection): void {
  const content = withFields(projection.content);
  assertWholeLogin(config, content);
  const missing = Object.values(contentFor(config, content) ?? {}).find((file) => !content.has(file));
  if (missing !== undefined)
    throw new RollcallError('store_misconfigured', {
      cause: `content must specify one of: ${[...content.keys()].join(', ')}`,
    });
}

/**
 * Returns the content for a host that has lost the secret: empty token lists for programs that verify tokens, and no
 * entries for a send-only store or a certificate.
 */
export function withdrawnContent(config: TokenFileConfig): WantedContent {
  const entries = config.sendOnly || isIdentity(config.secret) ? new Map() : underKeys(config, withdrawn.content);
  const noToken = { epoch: 0, revision: 0, version: 0, absentKeys: [], known: [], tokenDigests: [] };
  return { ...noToken, entries, stamp: 'withdrawn', entriesFor: () => new Map() };
}

/** Returns a SHA-256 digest of the keys and values that does not depend on their order. */
export function digestOfEntries(entries: Entries): string {
  return hash('sha256', JSON.stringify([...entries].map(([key, value]) => `${key} ${hash('sha256', value)}`).sort()));
}

function knownContents({ accept, refuse = [] }: Assignment, entriesFor: WantedContent['entriesFor']): KnownContent[] {
  return [...accept, ...refuse].flatMap(({ version, value }, index) => {
    if (!(value instanceof SecretBytes)) return [];
    const token = value.reveal();
    return { version, token, isAccepted: index < accept.length, entries: entriesFor(version, token) };
  });
}

/**
 * Returns the entries that a send-only store would have for `alone`, an assignment with a single token. Lists of
 * accepted tokens differ between phases, so only these entries identify a token.
 */
function entriesOfSender(config: TokenFileConfig, alone: Assignment, template: FilledTemplate | undefined): Entries {
  try {
    const { content } = projectAssignment(alone, { ...config, sendOnly: true }, config.sendOnly && template);
    return underKeys(config, content);
  } catch {
    // An imported token that cannot be rendered, for example by the template, must not block its own replacement.
    return new Map();
  }
}

/**
 * Maps the files to the store's keys, or returns them by file name if no mapping applies. Applies the key's configured
 * separator and ending, or else trims trailing white space unless the store needs exact values.
 */
function underKeys(config: TokenFileConfig, projected: TokenFileContent): Entries {
  const { store } = config;
  const files = withFields(projected);
  const content = contentFor(config, files);
  if (store === undefined || content === undefined) return files;
  const { exactValues } = storeProviderOf(store).capabilities;
  return new Map(
    Object.entries(content).flatMap(([key, file]) => {
      const value = files.get(file);
      if (value === undefined) return [];
      const spelling = store.spelling?.[key];
      if (spelling !== undefined) {
        const tokens = Buffer.from(value).toString().trimEnd().split('\n');
        return [[key, Buffer.from(joinTokens(tokens, spelling.separator) + spelling.ending)] as const];
      }
      return [[key, exactValues ? value : Buffer.from(Buffer.from(value).toString().trimEnd())] as const];
    }),
  );
}
