/** Tells the places that must have an inner token from stray copies of the same version. */

export interface InnerToken {
  readonly name: string;
  readonly secret: string;
  readonly version: number;
  /** The real paths of the proxy's files, and of the file that the daemon reads. */
  readonly files: readonly string[];
}

interface Copy {
  readonly secret: string;
  readonly version: number;
  readonly place: string;
  readonly pid?: number;
  readonly ports?: readonly number[];
}

/**
 * Rollcall does not know the port behind a proxy. So listening processes count as the daemons only while there are no
 * more of them than services. Their wrappers and workers count with them.
 */
export function markInnerCopies<T extends Copy>(
  copies: readonly T[],
  tokens: readonly InnerToken[],
  parentOf: (pid: number) => number | undefined,
): (T & { innerOf?: string })[] {
  const marked = new Map<T, string>();
  for (const token of tokens) {
    const isSame = ({ secret, version }: InnerToken | Copy) => secret === token.secret && version === token.version;
    const same = copies.filter(isSame);
    const listeners = same.filter(({ ports }) => ports?.length);
    const isCertain = new Set(listeners.map(({ ports }) => String(ports))).size <= tokens.filter(isSame).length;
    const daemons = isCertain ? listeners.flatMap(({ pid }) => pid ?? []) : [];
    const lineOf = (pid: number): ReadonlySet<number> => {
      const line = new Set([pid]);
      for (const one of line) {
        const parent = parentOf(one);
        if (parent !== undefined && same.some((copy) => copy.pid === parent)) line.add(parent);
      }
      return line;
    };
    const wrappers = new Set(daemons.flatMap((pid) => [...lineOf(pid)]));
    const isInner = ({ place, pid }: Copy): boolean =>
      pid === undefined
        ? token.files.includes(place)
        : wrappers.has(pid) || [...lineOf(pid)].some((one) => daemons.includes(one));
    for (const copy of same.filter(isInner)) marked.set(copy, token.name);
  }
  return copies.map((copy) => {
    const innerOf = marked.get(copy);
    return innerOf === undefined ? copy : { ...copy, innerOf };
  });
}
