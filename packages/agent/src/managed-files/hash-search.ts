/** Which hashes of a managed file count as copies. Call `loadBcrypt` before a search. */
import {
  type Approval,
  type HashSearch,
  hasSystemPasswords,
  mayBeKey,
  namesHash,
} from '@rollcall/core/internal/managed-files';
import type { Assignment } from '@rollcall/core/seal';
import { bcryptWithSalt } from '@rollcall/run/internal/templates';

export function listHashPlaces(approval: Approval | undefined): string[] {
  return approval?.places.map(({ name }) => name).filter(namesHash) ?? [];
}

/** The agent tests no bcrypt hash but those that root has approved, and none at all in a file without an approval. */
export function searchApproved(held: Assignment, approval: Approval | undefined): HashSearch | undefined {
  const names = listHashPlaces(approval);
  if (approval === undefined || (names.length === 0 && mayBeKey(held))) return undefined;
  return { bcrypt: bcryptWithSalt, names, isOpen: false };
}

/** For `service connect`. `names` come first, because the budget may not suffice for a long file. */
export function searchAll(path: string, held: Assignment, names: readonly string[]): HashSearch | undefined {
  if (hasSystemPasswords(path) || mayBeKey(held)) return undefined;
  return { bcrypt: bcryptWithSalt, names, isOpen: true };
}
