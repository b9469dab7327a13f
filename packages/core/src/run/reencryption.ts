/** The state of a program's commands `--reencrypt` and `--verify`, as wrappers, agents and the hub describe it. */

export const reencryptionStates = [
  'idle',
  'running',
  /** `--verify` succeeds with only the key that stays, and fails with only the other. */
  'passed',
  /** `--verify` succeeds with either key. */
  'unproven',
  /** `--reencrypt` has failed. */
  'failed',
  /** `--reencrypt` has succeeded, but `--verify` fails with only the key that stays. */
  'incomplete',
] as const;

export interface Reencryption {
  /** The hub's order that `state` answers, or 0. */
  readonly order: number;
  readonly state: (typeof reencryptionStates)[number];
}

export const NOT_ORDERED: Reencryption = { order: 0, state: 'idle' };
export const MAX_ORDER: number = 2 ** 26 - 1;

/** Names an order by its time, in a number that fits into a claim. */
export function orderOf(atMs: number): number {
  return 1 + (Math.floor(atMs) % MAX_ORDER);
}

/** A service on one host that has the commands. */
export interface Reencrypter extends Reencryption {
  readonly service: string;
  /** Absent while it is not running. */
  readonly program?: string;
}

/**
 * A stopped program keeps its data. So its service stays listed until the service runs again, with or without the
 * commands, or its token file is removed.
 */
export function followReencrypters(
  before: readonly Reencrypter[],
  running: readonly { readonly id: string; readonly service: string; readonly reencryption?: Reencryption }[],
): Reencrypter[] {
  const stopped = new Set(before.map(({ service }) => service));
  for (const { service } of running) stopped.delete(service);
  return [
    ...running.flatMap(({ id, service, reencryption }) =>
      reencryption ? { service, program: id, ...reencryption } : [],
    ),
    ...[...stopped].map((service) => ({ service, ...NOT_ORDERED })),
  ];
}
