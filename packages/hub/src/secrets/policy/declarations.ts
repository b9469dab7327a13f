/** Stores what operators have declared about secrets, and prepares it for the cache. */
import { type Declaration, parseKeyList, type UseTerms } from '@rollcall/core/internal/uses';
import { parseDuration } from '@rollcall/core/time';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Db } from '../../database/schema.ts';
import type { Readable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export const declarationRecord: KeyedRecord<Declaration> = keyedRecord('declaration');

export interface LiveDeclaration extends Declaration, UseTerms {
  readonly isUnreadable?: true;
}

export const UNDECLARED: LiveDeclaration = {};
/** The use for which the hub destroys nothing by itself. */
const UNREADABLE: LiveDeclaration = { use: 'encrypts', isUnreadable: true };

export async function loadDeclarations(db: Db, vault: Vault): Promise<ReadonlyMap<string, LiveDeclaration>> {
  return new Map((await declarationRecord.list(db, vault)).map(([secret, stored]) => [secret, prepare(stored)]));
}

function prepare(stored: Readable<Declaration>): LiveDeclaration {
  if (stored === 'unreadable') return UNREADABLE;
  const keyList = parseKeyList(stored.list ?? '');
  return {
    ...stored,
    ...(stored.lifetime !== undefined && { lifetimeMs: parseDuration(stored.lifetime) }),
    ...(keyList && { keyList }),
  };
}
