/** The issuer's own logins that a server has refused, or may yet refuse. A log gives no application for those. */

export interface OwnRefusal {
  readonly user: string;
  readonly atMs: number;
  /** The server may see the address of a pooler, and not that of the issuer. */
  readonly isRelayed?: boolean;
}

export interface OwnRefusals {
  /** Those that the log of this server has yet to show. The issuer changes the list in place. */
  at(server: string): OwnRefusal[];
  /** Keeps the lists across a restart. Never rejects, because a full disk must not keep a leaked login alive. */
  save(): Promise<void>;
}
