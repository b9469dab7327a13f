/** Scoped writes: a request of a host changes only the rows of that host. */
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import { assertThat, type Check } from './invariant.ts';

const requestsTouchTheirOwnRows: Check = {
  onCommit: ({ scheduler }, before, after, by) => {
    if (by?.host === undefined) return;
    // Concurrent heartbeats store their proofs in one transaction, which the first of them runs.
    const sharing = isHeartbeat(by)
      ? scheduler.blocked.filter((task) => task.process === by.process && isHeartbeat(task))
      : [];
    const others = [...after.hosts.keys()].filter((host) => {
      const replacer = sharing.some((task) => task.host === host) ? omitProofs : undefined;
      return host !== by.host && textOf(before, host, replacer) !== textOf(after, host, replacer);
    });
    assertThat(
      others.length === 0,
      'scoped writes',
      () => `${by.name}, as ${by.host}, changed rows of ${others.join()}`,
    );
  },
};

function isHeartbeat({ name }: { readonly name: string }): boolean {
  return name.startsWith('/v1/heartbeat');
}

const proofColumns = ['proven_version', 'former_incarnation_until', 'acked_revision', 'acked_at', 'mac'];

function omitProofs(column: string, value: unknown): unknown {
  return proofColumns.includes(column) ? undefined : value;
}

function textOf(
  { hosts, hostKeys, assignments, tokens }: StoreSnapshot,
  host: string,
  replacer?: typeof omitProofs,
): string {
  const { mac: _mac, ...row } = { mac: undefined, ...hosts.get(host) };
  // The snapshot has the original of a forged row, but at the place of the forged fingerprint.
  const keys = hostKeys
    .filter((key) => key.host === host)
    .sort((a, b) => (a.fingerprint < b.fingerprint ? -1 : 1))
    .map((key) => [key.fingerprint, key.state, key.first_use_until, key.proofs]);
  const own = [...tokens.values()].filter((token) => token.host === host);
  return JSON.stringify([row, keys, assignments.get(host), own], replacer);
}

export const scopedWrites: readonly Check[] = [requestsTouchTheirOwnRows];
