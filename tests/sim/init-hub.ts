/** Runs `hub init` once per process. Every run starts with these keys and a copy of this database. */

import { SecretBytes } from '@rollcall/core/keys';
import type { HubRoot } from '@rollcall/core/seal';
import { createInitialData, createVault, migrate, storeInitialData } from '@rollcall/hub/parts';
import { encodeRootFile } from '@rollcall/x509';
import { createDice } from './engine/dice.ts';
import { useRepeatableEncapsulation } from './engine/encapsulation.ts';
import { createKeyPair } from './engine/key-pair.ts';
import { START_MS } from './engine/machine-clock.ts';
import { Scheduler } from './engine/scheduler.ts';
import { useRepeatableSignatures } from './engine/signatures.ts';
import { Trace } from './engine/trace.ts';
import { DatabaseServer } from './machines/database-server.ts';
import type { HubIdentity } from './machines/network.ts';
import { connect } from './machines/parked-database.ts';

export interface InitialHub {
  readonly image: Uint8Array;
  readonly kek: SecretBytes<'kek'>;
  readonly hubRoot: Uint8Array;
  readonly offlineHubRoot: HubRoot;
  readonly certificateRootFile: string;
  readonly hubTrust: ReturnType<typeof createInitialData>['trust'];
  readonly identity: HubIdentity;
}

export async function initHub(): Promise<InitialHub> {
  useRepeatableSignatures();
  useRepeatableEncapsulation();
  const dice = createDice('foundation');
  const scheduler = new Scheduler(dice, new Trace(), (_task, error) => {
    throw error;
  });
  const kek = new SecretBytes('kek', dice.bytes(32));
  const vault = createVault(kek, dice.bytes);
  const foundation = createInitialData({
    trustDomain: 'fleet.example',
    listen: '127.0.0.1:7443',
    random: dice.bytes,
    generateKeyPair: () => createKeyPair(dice.bytes),
    nowMs: START_MS - 86_400_000,
  });
  const server = new DatabaseServer(scheduler);
  const faults = { fail: () => undefined, delayMs: () => 0 };
  scheduler.spawn('init', 'init', async () => {
    const db = connect({ server, process: 'init', scheduler, faults, onCommit: () => undefined });
    await migrate(db);
    await storeInitialData(db, vault, foundation);
  });
  while (await scheduler.step(0));
  const { trust, root, authority } = foundation;
  const identity = {
    trustDomain: trust.trustDomain,
    root: authority.root.certificateDer,
    spki: trust.spki[0] as Uint8Array,
  };
  return {
    image: Uint8Array.from(server.sqlite.serialize()),
    kek,
    hubRoot: root.public,
    offlineHubRoot: root,
    certificateRootFile: encodeRootFile(authority.root),
    hubTrust: trust,
    identity,
  };
}
