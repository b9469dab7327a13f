/**
 * The cases of the lifecycle suite, one for each capability that a kind of credential can have, such as rotation,
 * rollback or deletion. `lifecycle.alone.test.ts` runs each case for all kinds at the same time on one fleet. Each case
 * begins and ends with no rotation running.
 */
import { existsSync } from 'node:fs';
import { type Capability, whyUnsupported } from '@rollcall/core/internal/capabilities';
import type { Calendar, RehearsalReport, RotationStatus } from '@rollcall/protocol';
import { expect } from 'vitest';
import type { Credential } from './credential.ts';
import type { Together } from './side-by-side.ts';

export interface Case {
  /**
   * Tests a kind that has the capability. `together` waits for the other kinds, and then runs an action that affects
   * the whole fleet only once.
   */
  supported(credential: Credential, together: Together): Promise<void>;
  /**
   * Tests that a kind without the capability is refused with `code`. If absent, every kind must have the capability.
   */
  refused?(credential: Credential, code: string): Promise<void>;
}

const YEARLY = '0 0 1 1 *';
const fromNow = (ms: number): string => new Date(Date.now() + ms).toISOString();

/** Returns the error code with which the hub refuses to rotate this kind, or `undefined` if it can be rotated. */
const whyNotRotated = ({ kind }: Credential): string | undefined => whyUnsupported(kind.declaredAs, 'rotate')?.code;

export const cases: Readonly<Record<Capability, Case>> = {
  plan: {
    async supported(credential) {
      const before = await credential.held();
      await credential.eventually('has a plan without obstacles', async () => {
        const { kind, senders, blockers, refusal } = await credential.plan();
        expect(JSON.stringify([kind, senders, blockers, refusal?.code])).toBe(
          JSON.stringify([credential.kind.declaredAs, credential.world.hosts, [], whyNotRotated(credential)]),
        );
      });
      expect(await credential.rotations()).toEqual([]);
      expect(await credential.held()).toEqual(before);
      await credential.expectSettled();
    },
  },

  rotate: {
    async supported(credential) {
      const old = await credential.outgoing();
      await credential.start();
      await credential.advanceTo('observe');
      await credential.eventually('has switched', async () => expect(await credential.held()).not.toContain(old));
      await credential.expectWorks(old, true);
      await credential.advanceTo('done');
      await expectReplaced(credential, old);
    },
    refused: expectNoStart,
  },

  rehearse: {
    async supported(credential) {
      const { secret } = credential;
      const before = await credential.held();
      await credential.post('rehearsals', { secret, observeMs: 3_000 });
      await credential.reach('rolled_back');
      const { outcome, phases } = await credential.get<RehearsalReport>(`rehearsals/${secret}`);
      expect(outcome).toBe('completed');
      expect(phases.map(({ phase }) => phase)).toEqual(expect.arrayContaining(['accept', 'switch', 'observe']));
      expect(await credential.held()).toEqual(before);
      await credential.expectSettled();
    },
    async refused(credential, code) {
      const { secret } = credential;
      await expectRefused(credential, code, 'rehearsals', { secret });
      await expectRefused(credential, code, 'schedules', { secret, cron: YEARLY });
    },
  },

  schedule: {
    async supported(credential, together) {
      const { secret } = credential;
      const old = await credential.outgoing();
      const earlier = (await credential.rotations()).length;
      // All kinds choose the same minute. If it began before the hub stored the schedule, the rotation would be tomorrow.
      await together(async () => undefined);
      const at = new Date(Math.ceil((Date.now() + 20_000) / 60_000) * 60_000);
      await credential.post('rotation-schedules', { secret, cron: `${at.getUTCMinutes()} ${at.getUTCHours()} * * *` });
      await credential.idleUntil(at);
      await credential.until('starts by itself', async () => (await credential.rotations()).length > earlier);
      const { rotation } = await credential.advanceTo('done');
      expect(Date.parse(rotation.startedAt)).toBeGreaterThanOrEqual(at.getTime());
      await expectReplaced(credential, old);
      const [schedule] = await schedulesOf(credential);
      expect(schedule).toMatchObject({ overdue: false, problem: null });
      expect(Date.parse(schedule?.due ?? '')).toBe(at.getTime() + 86_400_000);
    },
    refused: (credential, code) =>
      expectRefused(credential, code, 'rotation-schedules', { secret: credential.secret, cron: YEARLY }),
  },

  roll_back: {
    async supported(credential) {
      const old = await credential.outgoing();
      await credential.start();
      await credential.advanceTo('observe');
      await credential.eventually('has switched', async () => expect(await credential.held()).not.toContain(old));
      await credential.steer('rollback', { reason: 'a program broke' });
      await credential.advanceTo('rolled_back');
      await credential.expectWorks(old, true);
      await credential.expectSettled();
      await rollBackAfterEnd(credential);
    },
    async refused(credential, code) {
      if (whyNotRotated(credential)) return expectNoStart(credential, code);
      await credential.start();
      await credential.advanceTo('observe');
      await expectRefused(credential, code, `rotations/${credential.secret}/rollback`, { reason: 'a program broke' });
      await credential.advanceTo('done');
      await expectRefused(credential, code, `rotations/${credential.secret}/rollback`, { reason: 'a program broke' });
      await credential.expectSettled();
    },
  },

  leak: {
    async supported(credential) {
      const leaked = await credential.outgoing();
      if (credential.kind.declaredAs === 'encryption_key') return reencryptAfterLeak(credential, leaked);
      await credential.start({ reason: 'leak', deadline: fromNow(3_600_000) });
      await credential.reach('observe');
      await expect(credential.steer('rollback', { reason: 'a mistake' })).rejects.toThrow('no_rollback');
      // A deadline does not wait for token files and stores.
      await credential.eventually('has switched', async () => expect(await credential.held()).not.toContain(leaked));
      await credential.steer('deadline', { until: fromNow(5_000), exclude: [] });
      // The thief keeps using the value, which must not delay its revocation.
      const [{ cutOff }] = await Promise.all([
        credential.reach('done'),
        credential.eventually('locks the thief out', () => credential.expectWorks(leaked, false)),
      ]);
      expect(cutOff).toEqual([]);
      await expectReplaced(credential, leaked);
    },
    refused: (credential, code) => expectNoStart(credential, code, { reason: 'leak', deadline: fromNow(3_600_000) }),
  },

  restore: {
    async supported(credential, together) {
      const { world, driver } = credential;
      const backedUp = await credential.outgoing();
      await together(() => world.backUp());
      if (whyNotRotated(credential)) {
        await together(() => world.restore());
        await credential.expectSettled();
        return credential.expectWorks(backedUp, true);
      }
      await credential.rotate();
      await expectReplaced(credential, backedUp);
      const lost = await credential.held();

      credential.isInterrupted = driver.isInterruptedByRestore === true;
      await together(() => world.restore());
      await driver.recover?.();
      await credential.start();
      await credential.advanceTo('observe');
      credential.expectNoOutage();
      await credential.advanceTo('done');
      if (driver.outgoing === undefined) for (const value of lost) await credential.expectWorks(value, false);
      await expectReplaced(credential, backedUp);
    },
  },

  host_loss: {
    async supported(credential, together) {
      const { world, driver, secret } = credential;
      const old = await credential.outgoing();
      const lost = world.keeper;
      // For a credential with an issuer, the rotation starts before the issuer's host is lost, so that the new issuer
      // must finish a rotation that it did not begin.
      if (driver.issuer) await credential.start();
      await together(() => world.lose(lost));
      if (!driver.issuer) await credential.start();
      const namesHost = ({ blockers }: RotationStatus) => blockers.some(({ who }) => who.includes(lost));
      if (driver.outgoing === undefined) await credential.advanceUntil(`waits for ${lost}`, namesHost);

      await together(async () => {
        await credential.post(`hosts/${lost}/remove`);
        world.keeper = 'keeper-2';
        await world.join(world.keeper);
      });
      if (driver.issuer) await credential.post(`secrets/${secret}/issuer`, { host: world.keeper });
      await credential.advanceTo('done');
      await together(async () => {
        world.hosts = [...world.hosts, world.keeper];
      });
      await expectReplaced(credential, old);
    },
    refused: expectNoStart,
  },

  delete: {
    async supported(credential, together) {
      const { world, driver, secret } = credential;
      const value = await credential.outgoing();
      const path = `secrets/${secret}/delete`;
      await expectRefused(credential, 'secret_received', path);
      credential.isInterrupted = true;
      // A driver's `release` may affect the whole fleet, so it waits until the other kinds have finished.
      if (driver.release) await together(async () => undefined).then(driver.release);
      else await credential.post(`secrets/${secret}/participants`, { remove: ['all'] });
      const remove = () => credential.post<{ stillValid?: { versions: number[] } }>(path);
      const { stillValid } = await credential.until('is deleted', remove, ['secret_received']);

      // Deleting a secret never revokes a credential in another system, and the hub must say so.
      expect(stillValid?.versions.length).toBe(driver.issuer && 1);
      await credential.expectWorks(value, stillValid !== undefined);
      expect(await credential.show()).toBeUndefined();
      expect([...(await credential.rotations()), ...(await schedulesOf(credential))]).toEqual([]);
      await credential.eventually('leaves nothing behind', async () => {
        expect(world.hosts.filter((host) => existsSync(`${world.pathOf(host, secret)}/send`))).toEqual([]);
        expect(world.findInState(driver.secretPart?.(value) ?? value).join()).toBe('');
        if (!driver.release) expect(await world.fleet.metrics()).not.toContain(`secret="${secret}"`);
      });
    },
    refused: (credential, code) => expectRefused(credential, code, `secrets/${credential.secret}/delete`),
  },
};

/**
 * Asserts that the old value is refused, and that only the new one works. It does not wait for the refusal, because a
 * rotation must not be `done` while the old value still works.
 */
export async function expectReplaced(credential: Credential, old: string): Promise<void> {
  await credential.expectWorks(old, false);
  await credential.expectSettled();
}

/**
 * Finishes a rotation, and then tries to roll it back. That must succeed, except for a secret with an issuer and for
 * the certificate authority, where it must be refused.
 */
async function rollBackAfterEnd(credential: Credential): Promise<void> {
  const { secret, driver, kind } = credential;
  // An auth method is disabled only once, and later cases need that rotation.
  if (kind.declaredAs === 'auth_method') return;
  const old = await credential.outgoing();
  await credential.rotate();
  await expectReplaced(credential, old);
  const body = { reason: 'a server lacks the new version' };
  if (driver.issuer || kind.declaredAs === 'authority') {
    const code = kind.declaredAs === 'issued_by_hand' ? 'version_revoked' : 'no_rollback';
    return expectRefused(credential, code, `rotations/${secret}/rollback`, body);
  }
  await credential.steer('rollback', body);
  await credential.advanceTo('rolled_back');
  await credential.expectWorks(old, true);
  await credential.expectSettled();
}

/**
 * The leak case for an encryption key. Data needs the leaked key until it is re-encrypted, so the rotation cannot have
 * a deadline, and the hub keeps the disabled key.
 */
async function reencryptAfterLeak(credential: Credential, leaked: string): Promise<void> {
  await credential.start({ reason: 'leak', deadline: fromNow(3_600_000), auto: 'to_disable' });
  await credential.reach('observe');
  await expect(credential.steer('deadline', { until: fromNow(5_000), exclude: [] })).rejects.toThrow(
    'key_has_no_deadline',
  );
  const { rotation } = await credential.advanceTo('done');
  await expectReplaced(credential, leaked);
  expect((await credential.show())?.versions.find(({ version }) => version === rotation.from)?.state).toBe('disabled');
}

function expectNoStart(credential: Credential, code: string, terms: object = {}): Promise<void> {
  return expectRefused(credential, code, 'rotations', { secret: credential.secret, ...terms });
}

/** Asserts that the request fails with this code, and creates no rotation or schedule that could start later. */
async function expectRefused(credential: Credential, code: string, path: string, body?: object): Promise<void> {
  const read = async () => [await credential.rotations(), await schedulesOf(credential)];
  const before = await read();
  await expect(credential.post(path, body)).rejects.toThrow(`"${code}"`);
  expect(await read()).toEqual(before);
}

async function schedulesOf(credential: Credential): Promise<Calendar['schedules']> {
  const { schedules, rotations = [] } = await credential.get<Calendar>('schedules');
  return [...schedules, ...rotations].filter(({ secret }) => secret === credential.secret);
}
