/** Stores the addresses that services had before a replacement, until the agent has seen that they have them again. */
import { existsSync } from 'node:fs';
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { listContainersOf, listRunning } from '@rollcall/platforms/internal/docker';
import type { Obstacle } from '@rollcall/restarts/internal/units';
import { hasMoved, type KnownAddresses, listNeighbors } from '../../compose/addresses.ts';

/** Returns the path of a unit's record. It is in /run, because a boot restarts every container. */
export function addressRecordOf(unit: string): string {
  return `/run/rollcall-${unit.replace(':', '-').replace('/', '.')}.addresses`;
}

/** Resolves to the addresses of a connected service and its dependents, the oldest first. */
export async function readAddresses(unit: string): Promise<KnownAddresses[]> {
  const path = addressRecordOf(unit);
  return existsSync(path) ? (JSON.parse(await readFile(path, 'utf8')) as KnownAddresses[]) : [];
}

/** Replaces the record of a connected service. */
export async function writeAddresses(unit: string, known: readonly KnownAddresses[]): Promise<void> {
  const path = addressRecordOf(unit);
  await writeFile(`${path}.new`, JSON.stringify(known));
  await rename(`${path}.new`, path);
}

/** Deletes the record of a connected service, if it has one. */
export async function forgetAddresses(unit: string): Promise<void> {
  await rm(addressRecordOf(unit), { force: true });
}

/** Resolves to an obstacle while a container may still use an address that a replacement of this unit has changed. */
export async function findLostAddress(unit: string): Promise<Obstacle | undefined> {
  for (const known of await readAddresses(unit)) {
    if (!hasMoved(known, await listContainersOf(known.unit))) continue;
    const [first, ...others] = listNeighbors(known, await listRunning());
    if (first === undefined) continue;
    const subject = known.unit === unit ? 'its address' : `the address of ${known.unit}`;
    const names = `${first.Names?.[0]?.slice(1) ?? first.Id}${others.length > 0 ? ` and ${others.length} more` : ''}`;
    const cause = `${subject} in ${known.network} has changed; restart ${names}, or delete ${addressRecordOf(unit)} if nothing uses the old address`;
    return { problem: 'compose_unusable', cause };
  }
  return undefined;
}
