/** What an operator has said about a secret: what it is for, and what its values look like. */
import type { Use } from '../secret-kinds/profiles.ts';
import type { KeyList } from './key-list.ts';

export type { Use };

/** Texts stay as typed, so that an export equals its source. */
export interface Declaration {
  /** Without it, the secret rotates as one that is sent. */
  readonly use?: Use;
  /** How long a session or signature must stay valid. The kind's `takes` says which of these fields it has. */
  readonly lifetime?: string;
  /** See `parseKeyList`. */
  readonly list?: string;
  /** `keep`, `rcf`, or see `parseFormat`. */
  readonly format?: string;
  /** For a vendor's key: the date on which its newest version expires, `never` or `unknown`. */
  readonly expires?: string;
}

export const declarationKeys = ['use', 'lifetime', 'list', 'format', 'expires'] as const;

/** Takes the fields of a declaration from a larger object. */
export function pickDeclaration(
  from: { readonly [Key in keyof Declaration]?: Declaration[Key] | undefined },
): Declaration {
  return Object.fromEntries(declarationKeys.flatMap((key) => (from[key] === undefined ? [] : [[key, from[key]]])));
}

/** A declaration as the engine needs it. */
export interface UseTerms {
  readonly use?: Use;
  readonly lifetimeMs?: number;
  readonly keyList?: KeyList;
}
