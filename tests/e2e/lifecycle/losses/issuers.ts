/** The keeper issues the keys of a vendor that has room for two. */
import { expect } from 'vitest';
import { issuedByCommand } from '../kinds/issued.ts';
import type { Scene, Subject } from './scene.ts';

const MOVE = 'secret issuer storage NEW_HOST';

export const issuers: Subject = {
  ...issuedByCommand,
  name: 'issuers',
  open: async (world) => ({
    ...(await issuedByCommand.open(world)),
    cells: {
      leave: isNamedByStatus,
      expiry: isNamedByStatus,
      remove: isNamedByCommand,
      evict: continuesLeakRotation,
      'compromised host': waitsForNewLogin,
      'lost disk': continuesWithoutJournal,
      'hub restart': isNamedByStatus,
      'restore with the checkpoint': staysWithSuccessor,
      'restore with the trust record': isMovedAgain,
      'restore from only a backup': isMovedAgain,
    },
  }),
};

async function isNamedByStatus(scene: Scene): Promise<void> {
  await scene.lose();
  await moveToSuccessor(scene);
  await scene.rotate();
}

async function isNamedByCommand(scene: Scene): Promise<void> {
  expect(await scene.lose()).toContain(`issuer on ${scene.lost}`);
  await moveToSuccessor(scene);
  await scene.rotate();
}

/** The operator starts the rotation before the secret has another issuer. */
async function continuesLeakRotation(scene: Scene): Promise<void> {
  const leaked = await scene.credential.outgoing();
  expect(await scene.lose()).toContain(`issuer on ${scene.lost}`);
  const printed = await scene.site.run('rotation start storage --reason leak --deadline 2h', [3]);
  await scene.follow(printed, MOVE, { NEW_HOST: await scene.replace() });
  await scene.finishLeak(leaked);
}

/** The intruder could create keys with the issuer's login. */
async function waitsForNewLogin(scene: Scene): Promise<void> {
  const { credential, lost } = scene;
  const leaked = await credential.outgoing();
  const rotations = await credential.rotations();
  const printed = await scene.lose();
  await scene.follow(printed, 'secret issuer storage HOST', { HOST: await scene.replace() });
  expect(await credential.rotations()).toEqual(rotations);
  await scene.follow(printed, `host compromised ${lost} --done issuer-login:storage`);
  await scene.finishLeak(leaked);
}

/** The disk is lost after the issuer has created a key. The rotation after that needs the place of the old key. */
async function continuesWithoutJournal(scene: Scene): Promise<void> {
  const old = await scene.credential.outgoing();
  await scene.credential.start({ auto: 'to_disable' });
  await scene.lose();
  await scene.replace();
  await scene.finish(old);
  await scene.rotate();
}

async function staysWithSuccessor(scene: Scene): Promise<void> {
  await isNamedByCommand(scene);
  await scene.restore();
  await scene.rotate();
}

/** The backup has the evicted host as the issuer, and a key that the vendor refuses. */
async function isMovedAgain(scene: Scene): Promise<void> {
  const { driver, world } = scene.credential;
  await isNamedByCommand(scene);
  await scene.restore();
  await scene.follow(await scene.untilStatusNames(scene.lost), MOVE, { NEW_HOST: world.keeper });
  await driver.recover?.();
  await scene.rotate();
}

async function moveToSuccessor(scene: Scene): Promise<void> {
  const printed = await scene.untilStatusNames(scene.lost);
  await scene.follow(printed, MOVE, { NEW_HOST: await scene.replace() });
}
