/** The assignments of shared tokens that restores have lost, and what still holds for the hosts that have one. */
import type { Assignment } from '@rollcall/core/seal';
import type { StoreSnapshot, TokenAssignmentRow } from './machines/store-snapshot.ts';

interface Issued {
  readonly row: TokenAssignmentRow;
  /** `outdated`: the database has it, but has lost later steps of its secret. */
  state: 'known' | 'outdated' | 'lost';
}

export class LostHistory {
  /** In the order in which the hub issued them. */
  readonly #issued = new Map<string, Issued>();
  /** `secret host` for hosts that accepted each other before the restore. They must keep doing so. */
  readonly peers: Set<string> = new Set();

  read({ tokenAssignments }: StoreSnapshot): void {
    for (const row of tokenAssignments.values())
      if (!this.#issued.has(keyOf(row))) this.#issued.set(keyOf(row), { row, state: 'known' });
  }

  restore({ tokenAssignments }: StoreSnapshot): void {
    const passed = new Set<string>();
    const secrets = new Set<string>();
    for (const [key, issued] of this.#issued) {
      const holder = `${issued.row.secret} ${issued.row.host}`;
      const restored = tokenAssignments.get(holder);
      if (restored === undefined || passed.has(holder)) {
        issued.state = 'lost';
        secrets.add(issued.row.secret);
      } else if (keyOf(restored) === key) passed.add(holder);
    }
    for (const issued of this.#issued.values())
      if (issued.state === 'known' && secrets.has(issued.row.secret)) issued.state = 'outdated';
  }

  isLost(host: string, held: Assignment | undefined): boolean {
    if (held === undefined) return false;
    return this.#issued.get(keyOf({ ...held, host, issued_at: Date.parse(held.issuedAt) }))?.state === 'lost';
  }

  isOutdated(row: TokenAssignmentRow): boolean {
    return this.#issued.get(keyOf(row))?.state !== 'known';
  }

  /** The operator or a deadline moves hosts without regard to their lost assignments. */
  overwrite(secret: string): void {
    for (const key of this.peers) if (key.startsWith(`${secret} `)) this.peers.delete(key);
  }
}

function keyOf(row: Pick<TokenAssignmentRow, 'secret' | 'host' | 'epoch' | 'revision' | 'issued_at'>): string {
  return `${row.secret} ${row.host} ${row.epoch} ${row.revision} ${row.issued_at}`;
}
