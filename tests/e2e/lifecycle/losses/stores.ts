/** A job reads its token from Vault, and only the keeper writes it there. */
import { expect } from 'vitest';
import { tokenInStore } from '../kinds/tokens.ts';
import type { Cell, Scene, Subject } from './scene.ts';

const URI = 'vault://secret/ci';

export const stores: Subject = {
  ...tokenInStore,
  name: 'stores',
  open: async (world) => ({
    ...(await tokenInStore.open(world)),
    cells: {
      leave: stopsRotationUntilTakeover,
      expiry: stopsRotationUntilTakeover,
      remove: isRetiredAndRepaired,
      evict: isTakenOver,
      'compromised host': waitsForNewLogin,
      'lost disk': isRecognized,
      'hub restart': stopsRotationUntilTakeover,
      'restore with the checkpoint': keepsNewerToken({ needsAdoption: false }),
      'restore with the trust record': keepsNewerToken({ needsAdoption: true }),
      'restore from only a backup': keepsNewerToken({ needsAdoption: true }),
    },
  }),
};

async function stopsRotationUntilTakeover(scene: Scene): Promise<void> {
  const { credential } = scene;
  const old = await credential.outgoing();
  await scene.lose();
  await scene.untilStatusNames(URI);
  // The job pauses, because its requests alone would stop the rotation.
  credential.isInterrupted = true;
  await credential.start({ auto: 'to_disable' });
  await credential.reach('observe');
  await credential.until('has no blocker', async () => (await credential.status()).blockers.length === 0);
  expect(await scene.site.run('rotation advance ci', [2])).toContain(
    'store_orphaned. See `rollcall rotation status ci`',
  );
  expect(await scene.site.run('rotation status ci', [0, 3])).toContain(URI);
  expect(await credential.outgoing()).toBe(old);
  credential.expectNoOutage();
  await scene.replace();
  await scene.finish(old);
}

async function isTakenOver(scene: Scene): Promise<void> {
  expect(await scene.lose()).toContain(URI);
  await scene.replace();
  await scene.rotate();
}

/** A later agent finds a disabled token in the retired store. */
async function isRetiredAndRepaired(scene: Scene): Promise<void> {
  const { credential, lost } = scene;
  const old = await credential.outgoing();
  expect(await scene.lose()).toContain(URI);
  credential.isInterrupted = true;
  await scene.follow(await scene.untilStatusNames(URI), `secret retire-dependent ci ${lost}/ci-store --reason TEXT`);
  await scene.expectAllAttended();
  await credential.rotate();
  expect(await credential.held()).toEqual([old]);
  await credential.expectWorks(old, false);
  await scene.replace();
  await credential.eventually('is repaired', async () => expect(await credential.held()).not.toContain(old));
  await credential.expectSettled();
}

/** The intruder could read a new version in Vault. */
async function waitsForNewLogin(scene: Scene): Promise<void> {
  const { credential, lost } = scene;
  const leaked = await credential.outgoing();
  const rotations = await credential.rotations();
  const printed = await scene.lose();
  expect(printed).toContain(URI);
  await scene.replace();
  expect(await credential.rotations()).toEqual(rotations);
  await scene.follow(printed, `host compromised ${lost} --done store-login:${lost}/ci-store`);
  await scene.finishLeak(leaked);
}

/** The agent has lost its record of what it wrote. */
async function isRecognized(scene: Scene): Promise<void> {
  await scene.lose();
  await scene.replace();
  await scene.rotate();
}

function keepsNewerToken({ needsAdoption }: { readonly needsAdoption: boolean }): Cell {
  return async (scene) => {
    const { credential } = scene;
    await isTakenOver(scene);
    const newer = await credential.held();
    await scene.restore();
    if (needsAdoption) await credential.driver.recover?.();
    expect(await credential.held()).toEqual(newer);
    await scene.rotate();
  };
}
