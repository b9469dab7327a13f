/** A secret that waits for its value exists only as a declaration, so changes go into that. */

import { mergeDeclaration } from '../secret-kinds/change-declaration.ts';
import type { Change } from './difference.ts';
import { type EntryKind, keyOfRisk } from './entries.ts';
import type { DeclaredSecret } from './file.ts';

export function changeSecret(
  before: DeclaredSecret,
  wanted: DeclaredSecret,
  changes: readonly Change[],
): DeclaredSecret {
  function merge<Item>(
    kind: EntryKind,
    itemsOf: (secret: DeclaredSecret) => Item[] | undefined,
    keyOf: (item: Item) => string,
  ): Item[] {
    const changed = new Set(changes.filter((change) => change.kind === kind).map(({ key }) => key));
    return [
      ...(itemsOf(before) ?? []).filter((item) => !changed.has(keyOf(item))),
      ...new Set(itemsOf(wanted)?.filter((item) => changed.has(keyOf(item)))),
    ];
  }
  const policy = merge(
    'policy',
    (one) => Object.entries(one.policy ?? {}),
    ([key]) => key,
  );
  const verifiers = merge(
    'verifier',
    (one) => Object.entries(one.verifiers ?? {}),
    ([key]) => key,
  );
  const risks = merge('risk', (one) => one.accepted_risks, keyOfRisk);
  return {
    ...mergeDeclaration(before, wanted),
    used_by: merge('assignment', (one) => one.used_by, String),
    ...(verifiers.length > 0 && { verifiers: Object.fromEntries(verifiers) }),
    ...(policy.length > 0 && { policy: Object.fromEntries(policy) }),
    ...(risks.length > 0 && { accepted_risks: risks }),
  };
}
