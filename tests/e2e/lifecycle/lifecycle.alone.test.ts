/**
 * Runs every kind of credential through every case. The kinds go through each case side by side, in one fleet. The full
 * sweep keeps two cores busy, and with other tests beside it, an issuer can miss the hub's deadline for a new version.
 */

import { type Capability, capabilities, credentialKinds, whyUnsupported } from '@rollcall/core/internal/capabilities';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cases } from './cases.ts';
import { Credential } from './credential.ts';
import type { Kind } from './driver.ts';
import { authMethod } from './kinds/auth-method.ts';
import { authority } from './kinds/authority.ts';
import { databaseLogins, issuedByCommand, issuedByHand } from './kinds/issued.ts';
import { encryptionKey, fixedValue, signingKey } from './kinds/keys.ts';
import { masterKey } from './kinds/master-key.ts';
import { sharedToken, tokenInStore } from './kinds/tokens.ts';
import { runSideBySide, type Together } from './side-by-side.ts';
import { World } from './world.ts';

const kinds = [
  sharedToken,
  tokenInStore,
  signingKey,
  encryptionKey,
  fixedValue,
  issuedByCommand,
  ...databaseLogins,
  issuedByHand,
  masterKey,
  authority,
  authMethod,
];

let world: World;
const credentials = new Map<Kind, Credential>();

beforeAll(async () => {
  world = await World.start();
  for (const kind of kinds.filter(({ isAvailable = true }) => isAvailable)) {
    const driver = await kind.open(world);
    world.drivers.push(driver);
    credentials.set(kind, new Credential(kind, driver, world));
  }
  world.hosts = ['app-1', world.keeper];
  await Promise.all(world.hosts.map((host) => world.join(host)));
  await Promise.all(world.drivers.map(async (driver) => driver.create?.()));
  for (const credential of credentials.values()) await credential.eventually('works', () => credential.expectSettled());
}, 300_000);
afterAll(() => world?.close());

it('has a driver for each declared kind', () => {
  expect(new Set(kinds.map(({ declaredAs }) => declaredAs))).toEqual(new Set(credentialKinds));
});

describe.each(capabilities)('%s', { timeout: 400_000 }, (capability) => {
  let results: ReturnType<typeof runSideBySide> | undefined;
  for (const kind of kinds) {
    const title = whyUnsupported(kind.declaredAs, capability) ? `${kind.name} is refused` : kind.name;
    // Runs only where the kind's server is installed.
    it.runIf(kind.isAvailable ?? true)(title, async ({ task }) => {
      // The first test starts all that `-t` has selected.
      const selected = kinds.filter((_, index) => task.suite?.tasks[index]?.mode !== 'skip');
      results ??= runSideBySide(selected, (one, together) => runCase(capability, one, together));
      const result = (await results)[selected.indexOf(kind)];
      if (result?.status !== 'fulfilled') throw result?.reason;
    });
  }
});

async function runCase(capability: Capability, kind: Kind, together: Together): Promise<void> {
  const credential = credentials.get(kind);
  if (credential === undefined) throw new Error('an earlier case has failed, and left its rotation running');
  const { supported, refused } = cases[capability];
  const unsupported = whyUnsupported(kind.declaredAs, capability);
  try {
    await credential.whileInUse(() => {
      if (unsupported === undefined) return supported(credential, together);
      if (refused === undefined) throw new Error(`every kind must support ${capability}`);
      return refused(credential, unsupported.code);
    });
  } catch (error) {
    const rotations = await credential.rotations().catch(() => []);
    if (rotations.some(({ phase }) => phase !== 'done' && phase !== 'rolled_back')) credentials.delete(kind);
    throw error;
  }
}
