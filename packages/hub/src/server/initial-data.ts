/** Creates the initial data of a new hub: hub root, hub key, certificate authority, and the key of its listener. */

import { encodeBase64url } from '@rollcall/core/bytes';
import type { HubRootFile, SecretBytes } from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import { createHubKey, createHubRoot, type HubKey, type HubRoot } from '@rollcall/core/seal';
import type { KeyPairPort } from '@rollcall/x509';
import { appendAudit, hubActor, keepAuditTree } from '../audit/audit.ts';
import { encodeHubTime, NO_FLOOR } from '../continuity/clock/hub-clock.ts';
import { writeMeta } from '../database/meta.ts';
import type { Db } from '../database/schema.ts';
import { transact } from '../database/transaction.ts';
import type { Vault } from '../database/vault.ts';
import { createFirstAuthority, type FirstAuthority, storeFirstAuthority } from '../keys/authority/authorities.ts';
import { recordUnfetchedKeys } from '../keys/authority/issued-jwts.ts';
import { createServerKey, hashSpki, putHubKeys } from '../keys/hub-keys/hub-keys.ts';
import { newHubRecord } from '../legacy/old-hub.ts';

export interface InitialData {
  readonly root: HubRoot;
  readonly hubKey: HubKey;
  readonly authority: FirstAuthority;
  readonly serverKey: SecretBytes<'server'>;
  readonly trust: HubRootFile;
  /** As `HOST:PORT`. */
  readonly listen: string;
  readonly nowMs: number;
}

export function createInitialData(options: {
  readonly trustDomain: string;
  readonly listen: string;
  readonly random: Random;
  readonly generateKeyPair: KeyPairPort;
  readonly nowMs: number;
}): InitialData {
  const { trustDomain, listen, random, generateKeyPair, nowMs } = options;
  const root = createHubRoot(random);
  const hubKey = createHubKey(random, root, 1);
  const authority = createFirstAuthority({ trustDomain, generateKeyPair, random, nowMs });
  const serverKey = createServerKey(generateKeyPair);
  const spki = hashSpki(serverKey);
  const trust: HubRootFile = {
    trustDomain,
    root: root.public,
    spki: [spki],
    hubs: [`https://${listen}`],
    suite: 'x-wing',
  };
  return { root, hubKey, authority, serverKey, trust, listen, nowMs };
}

/** Stores the data in one transaction. The database must be migrated and empty. */
export async function storeInitialData(db: Db, vault: Vault, data: InitialData): Promise<void> {
  const { root, hubKey, authority, serverKey, trust, listen, nowMs } = data;
  await transact(db, async (tx) => {
    await writeMeta(tx, vault, 'kek_fingerprint', vault.fingerprint);
    await writeMeta(tx, vault, 'trust_domain', trust.trustDomain);
    await writeMeta(tx, vault, 'epoch', '1');
    await newHubRecord.write(tx, vault, true);
    await recordUnfetchedKeys(tx, vault);
    await writeMeta(tx, vault, 'hub_root', encodeBase64url(root.public));
    await writeMeta(tx, vault, 'listen', listen);
    await writeMeta(tx, vault, 'clock', encodeHubTime(NO_FLOOR));
    await putHubKeys(tx, vault, { seed: hubKey.private, serverKey }, hubKey.record);
    await storeFirstAuthority(tx, vault, authority, nowMs);
    keepAuditTree(tx, vault);
    await appendAudit(tx, {
      at: nowMs,
      actor: hubActor,
      action: 'hub.initialized',
      target: 'hub',
      outcome: 'done',
      details: { trustDomain: trust.trustDomain, hubKey: hubKey.kid },
    });
  });
}
