/** Spares a row that is read again and again, and has not changed, its verification and decryption. */
import type { Vault } from './vault.ts';

type Row = Readonly<Record<string, unknown>>;

/**
 * Returns `open` with a memory. A row gets the earlier result only if every column, including its MAC, is as it was
 * then, so a damaged or forged row fails as it would without this. Callers share the result, and must not change it.
 *
 * The memory keeps no result alive, so a destroyed secret does not stay here.
 */
export function openOnce<Stored extends object, Opened extends object>(
  keyOf: (row: Stored) => string,
  open: (vault: Vault, row: Stored) => Opened,
): (vault: Vault, row: Stored) => Opened {
  const results = new WeakMap<Vault, Map<string, WeakRef<Opened>>>();
  const sources = new WeakMap<Opened, Stored>();
  return (vault, row) => {
    const known = results.get(vault) ?? new Map<string, WeakRef<Opened>>();
    results.set(vault, known);
    const key = keyOf(row);
    const earlier = known.get(key)?.deref();
    if (earlier !== undefined && isSameRow(sources.get(earlier) as Row, row as Row)) return earlier;
    const opened = open(vault, row);
    known.set(key, new WeakRef(opened));
    sources.set(opened, row);
    return opened;
  };
}

function isSameRow(a: Row, b: Row): boolean {
  let columns = 0;
  for (const column in b) {
    const x = a[column];
    const y = b[column];
    const isSame = x instanceof Uint8Array && y instanceof Uint8Array ? Buffer.compare(x, y) === 0 : x === y;
    if (!isSame) return false;
    columns += 1;
  }
  return columns === Object.keys(a).length;
}
