/** A full disk must not keep a disabled token valid, so deliveries that could not be stored narrow the stored ones. */
import { isAheadOf } from '@rollcall/core/rotation';
import { type Assignment, narrowAssignment } from '@rollcall/core/seal';
import type { AgentState, Write } from '../state/agent-state.ts';

/** For verifiers and token files. Heartbeats acknowledge only `durable.assignments`. */
export function assignmentsInUse({ durable, narrowed }: AgentState): ReadonlyMap<string, Assignment> {
  return narrowed?.assignments ?? durable.assignments;
}

/** Keeps the latest unstored assignment of each secret, so that a replayed delivery cannot undo it. */
export function narrowAfterWrite(
  { narrowed }: AgentState,
  { next, secrets }: Write,
  stored: ReadonlyMap<string, Assignment>,
): AgentState['narrowed'] {
  const unstored = new Map(narrowed?.unstored);
  let isChanged = secrets.length > 0 && stored === next.assignments;
  for (const secret of secrets) {
    const delivered = next.assignments.get(secret);
    const known = unstored.get(secret);
    if (delivered === undefined || !stored.has(secret)) continue;
    if (known !== undefined && !isAheadOf(delivered, known)) continue;
    unstored.set(secret, delivered);
    isChanged = true;
  }
  // The hub repeats a delivery in every response. A new map would start new probes each time.
  if (!isChanged) return narrowed;
  const assignments = new Map(stored);
  for (const [secret, later] of unstored) {
    const held = stored.get(secret);
    if (held !== undefined && isAheadOf(later, held)) assignments.set(secret, narrowAssignment(held, later));
    else unstored.delete(secret);
  }
  return unstored.size === 0 ? undefined : { unstored, assignments };
}
