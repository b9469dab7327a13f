/**
 * Keeps the last result of a pure function for each first argument, and compares the others by identity. Every heartbeat
 * describes all secrets of the host, although they rarely change.
 */
export function memoize<Args extends readonly [object, ...unknown[]], Result>(
  compute: (...args: Args) => Result,
): (...args: Args) => Result {
  const known = new WeakMap<object, { readonly args: Args; readonly result: Result }>();
  return (...args) => {
    const last = known.get(args[0]);
    if (last !== undefined && areIdentical(last.args, args)) return last.result;
    const result = compute(...args);
    known.set(args[0], { args, result });
    return result;
  };
}

export function areIdentical(a: readonly unknown[], b: readonly unknown[]): boolean {
  for (let index = 0; index < a.length; index += 1) if (a[index] !== b[index]) return false;
  return a.length === b.length;
}
