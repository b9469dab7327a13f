/** What a host still accepts when it has received a later assignment, but cannot store it. */
import { type Assignment, NOTHING } from './assignment.ts';

/**
 * Removes the versions that `unstored` no longer accepts. It adds none, because a restart would lose them. The result
 * keeps the stored revision, so that no report about it counts as proof of the later one.
 */
export function narrowAssignment(stored: Assignment, unstored: Assignment): Assignment {
  const accept = stored.accept.filter(({ version }) => unstored.accept.some((kept) => kept.version === version));
  if (accept.length === stored.accept.length) return stored;
  const { refuse: _refuse, ...rest } = stored;
  // A host accepts at most two versions, so at most one is left to send.
  const [left] = accept;
  if (left === undefined) return { ...rest, accept, send: NOTHING };
  return { ...rest, accept, send: left.version, ...(unstored.refuse && { refuse: unstored.refuse }) };
}
