/** Gives programs without a probe time to read the new version, before the first caller sends it. */
import { type Participant, serviceId } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';

/** A reload signal returns before the program has read its file, and a library can take a second to read it. */
export const UNPROBED_READ_MS = 2_000;

/** The pause is at most one heartbeat interval, which the shortest deadline allows for. */
export function waitsForUnprobedReaders(
  { phase, phaseStartedAtMs }: Rotation,
  participants: readonly Participant[],
  nowMs: number,
  heartbeatMs: number,
): boolean {
  const elapsedMs = nowMs - phaseStartedAtMs;
  if (phase !== 'switch' || elapsedMs < 0 || elapsedMs >= Math.min(UNPROBED_READ_MS, heartbeatMs)) return false;
  const probed = new Set(participants.filter(({ kind }) => kind === 'service').map(({ id }) => id));
  return participants.some(({ id, tokenFiles }) => tokenFiles?.some(({ name }) => !probed.has(serviceId(id, name))));
}
