/** What a store should hold: files of a token directory, under the configured keys. */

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
  readonly entries: Entries;
  /** Keys that the agent writes only in other phases. */
  readonly absentKeys: readonly string[];
  /** Changes with the assignment, and with the entries. */
  readonly stamp: string;
  readonly tokenDigests: readonly string[];
  /** The entries for each token that the assignment names, if that token were the only one. */
  readonly known: readonly KnownContent[];
  /** The same for any other token. */
  readonly entriesFor: (version: number, token: Uint8Array) => Entries;
}

export interface KnownContent {
  readonly version: number;
  readonly token: Uint8Array;
  readonly isAccepted: boolean;
  readonly entries: Entries;
}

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

export function withRetired(wanted: WantedContent, retired: readonly KnownContent[]): WantedContent {
  return { ...wanted, known: [...wanted.known, ...retired] };
}

/** Which files exist depends on the secret, so only the running agent can check `content`. */
export function assertContent(config: TokenFileConfig, projection: Projection): void {
  const content = withFields(projection.content);
  assertWholeLogin(config, content);
  const missing = Object.values(contentFor(config, content) ?? {}).find((file) => !content.has(file));
  if (missing !== undefined)
    throw new RollcallError('store_misconfigured', {
      cause: `content must specify one of: ${[...content.keys()].join(', ')}`,
    });
}

/** After the host has lost the secret, verifiers find empty lists, and senders find nothing. */
export function withdrawnContent(config: TokenFileConfig): WantedContent {
  const entries = config.sendOnly || isIdentity(config.secret) ? new Map() : underKeys(config, withdrawn.content);
  const noToken = { epoch: 0, revision: 0, version: 0, absentKeys: [], known: [], tokenDigests: [] };
  return { ...noToken, entries, stamp: 'withdrawn', entriesFor: () => new Map() };
}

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

/** Lists of accepted tokens differ between phases, so only a sender's files identify a token. */
function entriesOfSender(config: TokenFileConfig, alone: Assignment, template: FilledTemplate | undefined): Entries {
  try {
    const { content } = projectAssignment(alone, { ...config, sendOnly: true }, config.sendOnly && template);
    return underKeys(config, content);
  } catch {
    // An imported token that the template cannot take must not block its own replacement.
    return new Map();
  }
}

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
