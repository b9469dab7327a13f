/** The vocabulary of a secret's map. */

export const mapKinds = ['caller', 'issuer', 'service', 'store', 'file', 'host', 'copy'] as const;
export type MapKind = (typeof mapKinds)[number];

export const mapColumns = ['callers', 'services', 'places'] as const;
export type MapColumn = (typeof mapColumns)[number];

/**
 * The most urgent first. `bad`: requests fail, or may. `warn`: needs a person. `late`: an update takes longer than usual.
 * `unseen`: Rollcall has no current evidence.
 */
export const mapStates = ['bad', 'warn', 'late', 'unseen', 'ordinary'] as const;
export type MapState = (typeof mapStates)[number];

export interface Remark {
  readonly state: MapState;
  /** A few words. Only an ordinary item may have none. */
  readonly note?: string | undefined;
}

/** One thing that sends, checks or stores the secret. Its name and place can be text from a host. */
export interface MapItem extends Remark {
  readonly kind: MapKind;
  readonly name: string;
  /** A host or a network address; empty if it has neither. */
  readonly place: string;
  /** Set if the place is a registered host. */
  readonly host?: string | undefined;
  /** The pool or workload, in words. Its members share a node, however few they are. */
  readonly group?: string | undefined;
  /** What it sends, accepts or contains. Empty if that is unknown. */
  readonly versions: readonly number[];
  /** For a service or issuer: the id by which callers name it. */
  readonly verifier?: string;
  /** For a service or issuer: it may have callers that it does not report. */
  readonly hidesCallers?: boolean;
  readonly calls?: readonly string[];
  /** When a caller last called, or the scan for a copy was requested. */
  readonly seenAtMs?: number;
}

export interface MapNode {
  /** Does not change with the version. */
  readonly id: string;
  readonly column: MapColumn;
  /** A `more` node summarizes the nodes that did not fit. */
  readonly kind: MapKind | 'more';
  readonly name: string;
  readonly place: string;
  readonly host?: string;
  readonly count: number;
  /** How many of its members have which versions. */
  readonly shares: { versions: number[]; count: number }[];
  readonly state: MapState;
  readonly note?: string;
  /** The ids of other nodes. */
  readonly calls: string[];
  readonly seenAtMs?: number;
}

export const ORDINARY: Remark = { state: 'ordinary' };

export function columnOf(kind: MapKind): MapColumn {
  if (kind === 'caller') return 'callers';
  return kind === 'service' || kind === 'issuer' ? 'services' : 'places';
}
