/** Checks how a rotation finishes: all participants use one version, and the report claims no more than the servers do. */
import { showRotation } from '@rollcall/hub/parts';
import { Violation } from '../engine/scheduler.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import type { Check } from '../invariants/invariant.ts';
import { isOver } from '../machines/store-snapshot.ts';
import { step } from '../run.ts';
import { type CutoverSite, SECRET } from './site.ts';

/** The agent retries a restart after 1, 4 and 16 minutes, and nobody hurries it. */
const LONGEST_WAIT_MS = 2_400_000;

type Status = Awaited<ReturnType<typeof showRotation>>;

/** Runs until `isReached`. Throws a `liveness` violation with the state of all participants if that takes too long. */
export async function waitUntil(site: CutoverSite, what: string, isReached: () => boolean): Promise<void> {
  const { world, instances, server } = site;
  const untilMs = world.scheduler.nowMs + LONGEST_WAIT_MS;
  while (!isReached() && world.scheduler.nowMs < untilMs) await step(world, untilMs);
  if (isReached()) return;
  const { rotation, cutover, blockers, unverified } = await readStatus(site);
  const lines = [
    ...instances.map(
      ({ name, unit, file }) =>
        `${name} is ${unit.state} with ${unit.process?.versions.get(SECRET)}, and its file contains ${file.readVersions().get(SECRET)}`,
    ),
    ...(server ? [`the server accepts ${server.version}`] : []),
    `the rotation is in ${rotation.phase}: ${JSON.stringify({ cutover, blockers, unverified })}`,
  ];
  throw new Violation('liveness', `timed out waiting until ${what}; ${lines.join('; ')}`);
}

/** Returns whether the rotation has finished, and every process, file and server uses the current version. */
export function hasConverged(site: CutoverSite): boolean {
  const { world, rotation, instances, server } = site;
  if (rotation === undefined || !isOver(rotation) || server?.isIdle === false) return false;
  if (!instances.every(({ unit }) => unit.isHealthy && unit.job === undefined)) return false;
  const used = instances.flatMap(({ unit, file }) => [unit.process?.versions, file.readVersions()]);
  const versions = [...used.map((one) => one?.get(SECRET)), ...site.listAcceptedVersions()];
  return versions.every((version) => version === world.snapshot.currentTokens.get(SECRET));
}

/** Compares the report of a rotation that is done with what its servers accepted when it finished. */
export class VerifiedCheck implements Check {
  readonly #site: CutoverSite;
  #acceptedWhenDone: readonly (number | undefined)[] = [];

  constructor(site: CutoverSite) {
    this.#site = site;
  }

  readonly onCommit: NonNullable<Check['onCommit']> = (_world, before, after) => {
    const [was, is] = [before, after].map(({ tokenRotations }) => tokenRotations.get(SECRET)?.phase);
    if (is === 'done' && was !== 'done') this.#acceptedWhenDone = this.#site.listAcceptedVersions();
  };

  /** Does nothing unless the newest rotation is done. */
  async assertReportIsTrue(): Promise<void> {
    const { world, rotation } = this.#site;
    if (rotation?.phase !== 'done') return;
    const isVerified = (await readStatus(this.#site)).verification?.verified === true;
    world.coverage.note(`a ${rotation.reason} cutover was ${isVerified ? 'verified' : 'not verified'}`);
    if (isVerified && this.#acceptedWhenDone.some((version) => version !== rotation.to_version))
      throw new Violation(
        'verified',
        `version ${rotation.to_version} is reported as verified, but the servers accepted [${this.#acceptedWhenDone.join()}]`,
      );
  }
}

async function readStatus({ world }: CutoverSite): Promise<Status> {
  let status: Status | undefined;
  let askedProcess: string | undefined;
  await runUntil(world, 'the status arrives', () => {
    // A crash of the hub drops the request.
    if (world.hub.hub !== undefined && world.hub.process !== askedProcess) {
      askedProcess = world.hub.process;
      world.hub.act('status', async (hub) => {
        status = await showRotation(hub, SECRET);
      });
    }
    return status !== undefined;
  });
  return status as Status;
}
