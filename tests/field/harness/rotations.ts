/** Rotations, with the commands of the guides. Polling uses curl, which costs far less than a start of `rollcall`. */
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import type { Site } from './site.ts';

const ROTATION_MS = 600_000;

/** Lets the schedules run until each secret has rotated that many more times. Both legs of a database login are one rotation. */
export async function rotateOnSchedules(site: Site, secrets: readonly string[], times: number): Promise<void> {
  const setPolicies = (flags: string): Promise<string[]> =>
    Promise.all(secrets.map((secret) => site.control.run(`rollcall secret policy ${secret} ${flags}`)));
  const earlier = new Map(secrets.map((secret) => [secret, countDone(site, secret)]));
  const countEnds = (secret: string): number => countDone(site, secret) - (earlier.get(secret) ?? 0);
  const countStarts = async (secret: string): Promise<number> =>
    (await listRotations(site, secret)).filter(({ id }) => !id.endsWith('-back')).length - (earlier.get(secret) ?? 0);
  await setPolicies('--every 10s --unattended');
  for (let round = 1; round <= times; round += 1) {
    for (const secret of secrets)
      await untilRotation(site, secret, `rotation ${round} starts`, async () => (await countStarts(secret)) >= round);
    site.say(`each secret has started rotation ${round}`);
  }
  await setPolicies('--unset every');
  for (const secret of secrets) {
    const starts = await countStarts(secret);
    await untilRotation(site, secret, 'the last rotation is done', () => countEnds(secret) >= starts);
    const done = countEnds(secret);
    const measure = `Scheduled rotations of ${secret}`;
    site.report({ measure, result: `${done}`, bound: `at least ${times}`, isMet: done >= times });
  }
}

/** Rejects if the rehearsal has findings. */
export async function rehearse(site: Site, secret: string): Promise<void> {
  await site.control.run(`rollcall rotation rehearse ${secret} --detach`);
  await untilPhase(site, secret, 'rolled_back');
  await site.eventually(site.control, `rollcall rotation rehearsals ${secret}`);
  site.report({ measure: `Rehearsal of ${secret}`, result: 'no findings', isMet: true });
}

/** Rolls back once every program has the new version. */
export async function rollBack(site: Site, secret: string): Promise<void> {
  await site.control.run(`rollcall rotation start ${secret} --auto`);
  await untilRotation(site, secret, 'only the disable phase is left', () =>
    site.notifications().some(({ data }) => data.secret === secret && data.reason === 'ready'),
  );
  await site.control.run(`rollcall rotation rollback ${secret} --reason 'a field test' --yes`);
  await untilPhase(site, secret, 'rolled_back');
  site.report({ measure: `Rollback of ${secret}`, result: 'rolled back', isMet: true });
}

export function untilPhase(site: Site, secret: string, phase: RotationRow['phase']): Promise<void> {
  const isThere = async (): Promise<boolean> => (await listRotations(site, secret))[0]?.phase === phase;
  return untilRotation(site, secret, `the phase is ${phase}`, isThere);
}

/** Ends the phase as soon as it is proven, unless the rotation has left it by itself. */
export async function untilAdvanced(site: Site, secret: string, phase: RotationRow['phase']): Promise<void> {
  await untilRotation(site, secret, `the ${phase} phase ends`, async () => {
    const { rotation, blockers, unverified = [] } = await readStatus(site, secret);
    if (rotation.phase !== phase) return rotation.phase !== 'planned';
    // A warning stays for as long as its cause, and the status then says that the phase can end.
    if (blockers.length > 0 || unverified.some(({ isWarning }) => !isWarning)) return false;
    return site.control.run(`rollcall rotation advance ${secret} --from ${phase}`).then(
      () => true,
      () => false,
    );
  });
}

/** Waits until the newest rotation has stopped with that code, and each of the callers holds it. */
export function untilStopped(site: Site, secret: string, code: string, callers: readonly string[] = []): Promise<void> {
  return untilRotation(site, secret, `${code} stops the rotation`, async () => {
    if ((await listRotations(site, secret)).length === 0) return false;
    const { rotation, blockers, unverified = [] } = await readStatus(site, secret);
    if (rotation.phase === 'done') throw new Error('The rotation did not stop.');
    const stops = [...blockers.filter(({ verdict }) => verdict === 'blocked'), ...unverified];
    const isListed = (caller: string): boolean => stops.some(({ userAgent }) => userAgent?.startsWith(caller));
    return stops.some((stop) => stop.code === code) && callers.every(isListed);
  });
}

export function untilDone(site: Site, secret: string, times: number): Promise<void> {
  return untilRotation(site, secret, `rotation ${times} is done`, () => countDone(site, secret) >= times);
}

/** A timeout has the status in its message. */
async function untilRotation(site: Site, secret: string, what: string, probe: () => boolean | Promise<boolean>) {
  try {
    await site.until(`${what} for ${secret}`, probe, ROTATION_MS);
  } catch (error) {
    const status = await site.control.run(`rollcall rotation status ${secret} 2>&1 || true`);
    throw new Error(`${String(error)}\n${status}`, { cause: error });
  }
}

/** The newest comes first. */
export async function listRotations(site: Site, secret: string): Promise<RotationRow[]> {
  const { rotations } = (await askHub(site, 'rotations')) as { rotations: RotationRow[] };
  return rotations.filter((one) => one.secret === secret);
}

export async function readStatus(site: Site, secret: string): Promise<RotationStatus> {
  return (await askHub(site, `rotations/${secret}`)) as RotationStatus;
}

async function askHub({ control }: Site, path: string): Promise<unknown> {
  return JSON.parse(await control.run(`curl -fsS --unix-socket /run/rollcall/operator.sock http://hub/v1/${path}`));
}

export function countDone({ notifications }: Site, secret: string): number {
  const ends = notifications().filter(({ type }) => type === 'rotation.ended');
  return ends.filter(({ data }) => data.secret === secret && data.phase === 'done').length;
}
