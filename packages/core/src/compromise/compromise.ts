/**
 * The data model behind `rollcall host compromised`. When an operator reports that an intruder took over a host, the
 * hub stores a `Compromise`: a checklist of `Item`s, each of which is something to revoke, rotate or decide. An item is
 * "open" until it has an `Outcome`. `plan.ts` updates the checklist from the `Facts` that the hub observes.
 */
import type { Rotation } from '../rotation/model/phases.ts';

export interface Compromise {
  readonly host: string;
  /**
   * The banned "incarnation", a counter that increases when a host joins again. A higher one belongs to a machine that
   * an operator has admitted since.
   */
  readonly incarnation: number;
  readonly reportedAtMs: number;
  /** The earliest time at which the intruder may have controlled the host. */
  readonly sinceMs: number;
  /** How long a secret's old version stays valid once the secret can be rotated. */
  readonly windowMs: number;
  readonly ways: readonly WayIn[];
  readonly items: readonly Item[];
}

/**
 * A credential for joining the hub that the host had, and that the intruder could use to add other hosts. The rows of
 * one join token share their expiry.
 */
export type WayIn =
  | {
      readonly method: 'pool-token' | 'jwt';
      readonly pool: string;
      /** When the pool was given a new token, which the host cannot have. */
      readonly closedAtMs?: number | undefined;
    }
  | { readonly method: 'join-token'; readonly hosts: readonly string[]; readonly expiresAtMs: number };

/** The record that a host joined the hub. */
export interface Join {
  readonly host: string;
  readonly atMs: number;
  /** How the host joined. Absent, like `address`, if the audit log no longer contains the join. */
  readonly method?: string | undefined;
  readonly pool?: string | undefined;
  readonly address?: string | undefined;
}

/** How, when and by whom an item was closed. */
export interface Outcome {
  /**
   * `seen`: the hub observed that the item is done. `declared`: an operator marked it as done. `trusted` and `evicted`
   * are the decisions about a suspect host.
   */
  readonly how: 'seen' | 'declared' | 'trusted' | 'evicted';
  readonly by: string;
  readonly atMs: number;
}

/** The kinds of items, in the order in which an operator works through them. `describe.ts` explains each kind. */
export const itemKinds = [
  'report',
  'pool-token',
  'platform',
  'host',
  'pins',
  'issuer-login',
  'issuer',
  'store-login',
  'store',
  'secret',
  'certificates',
  'root',
] as const;

export type Item = { readonly name: string; readonly outcome?: Outcome | undefined } & (
  | { readonly kind: 'pool-token'; readonly revoked: readonly string[] }
  | { readonly kind: 'report'; readonly cause: ReportCause }
  | { readonly kind: 'platform' | 'pins' }
  | { readonly kind: 'host'; readonly join: Join }
  | { readonly kind: 'issuer-login' | 'issuer'; readonly secret: string; readonly host: string }
  | { readonly kind: 'store-login' | 'store'; readonly secret: string; readonly host: string; readonly uri: string }
  | { readonly kind: 'certificates'; readonly uses: readonly string[]; readonly untilMs: number }
  | { readonly kind: 'root'; readonly untilMs: number }
  | {
      readonly kind: 'secret';
      /** The intruder may know this version, and all before it. */
      readonly upTo: number;
      /** Whether a rotation that was already running has used up half of `windowMs`. */
      readonly hasWaited?: boolean;
      /** Whether the hub has started a rotation for this item. */
      readonly wasStarted?: boolean;
      /** The error code with which the last start failed. */
      readonly refusal?: string | undefined;
    }
);

/**
 * Why a hub that was restored from a backup asks an operator to run `host compromised`: it has lost the checklist, or
 * it admitted the host with a credential that had been revoked.
 */
export type ReportCause = 'lost' | 'revoked_join';

export type SecretItem = Extract<Item, { kind: 'secret' }>;

/** The secrets and access that an intruder on one host could have obtained. */
export interface Knowledge {
  readonly host: string;
  readonly secrets: readonly { readonly name: string; readonly upTo: number }[];
  readonly issuers: readonly { readonly secret: string; readonly hasLogin: boolean }[];
  readonly stores: readonly { readonly secret: string; readonly name: string; readonly uri: string }[];
  readonly certificates?: { readonly uses: readonly string[]; readonly untilMs: number } | undefined;
  /** When the last certificate expires that a restore may have lost. */
  readonly lostCertificatesUntilMs?: number;
}

export interface SecretFacts {
  /** Whether the hub sets no deadline for the old version, because stored data may need it. */
  readonly hasNoDeadline?: boolean;
  /** Set if the hub cannot rotate the secret by itself, because it is a fixed value or a vendor's key. */
  readonly needsPerson?: 'fixed' | 'vendor' | undefined;
  /** Whether the secret looks like a key and has no declared use. Only an operator may then disable a version. */
  readonly isLikelyKey?: boolean;
  /** The highest version number. */
  readonly highest: number;
  /** The versions that are still valid. */
  readonly valid: readonly number[];
  /** Versions that are no longer valid, but that a host, or an issuer's database or service, may still accept. */
  readonly unconfirmed: readonly number[];
  readonly running?: Rotation | undefined;
  /** The host of the secret's issuer (the agent that creates its credentials), if the hub accepts that host. */
  readonly issuerHost?: string | undefined;
}

/** The hub's current state, as far as the checklist depends on it. */
export interface Facts {
  readonly nowMs: number;
  readonly heartbeatMs: number;
  readonly secrets: ReadonlyMap<string, SecretFacts>;
  /** The ids of each pool's valid tokens. */
  readonly poolTokens: ReadonlyMap<string, readonly string[]>;
  /** `HOST/NAME` of each secret store on the checklist that still depends on a locked-out host. */
  readonly orphanedStores: ReadonlySet<string>;
  /** Hosts whose key was pinned on first use since the intrusion, or is about to be. */
  readonly firstUseHosts: readonly string[];
  /** Whether all CA roots from before the last restore have stopped being trusted. */
  readonly isRestoredRootReplaced: boolean;
  /** Whether the host is active. It matters only while the checklist has an open `report` item. */
  readonly isHostActive: boolean;
  /** What each relevant host could know, for the hosts that are evicted or that this request evicts. */
  readonly evicted: ReadonlyMap<string, Knowledge>;
}

/** Returns the item's id, `KIND:NAME`, which operators pass to `--done`. */
export function idOf({ kind, name }: Pick<Item, 'kind' | 'name'>): string {
  return `${kind}:${name}`;
}

/** Returns whether the checklist item has no outcome yet. */
export function isOpen({ outcome }: Item): boolean {
  return outcome === undefined;
}

/** Returns `false` if the hub only asked for a report and that request was closed without one, and otherwise `true`. */
export function isReported({ items }: Compromise): boolean {
  return items.every((item) => item.kind !== 'report' || isOpen(item));
}
