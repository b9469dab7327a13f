/** What the hub stores about a compromised host, and the facts from which it decides. */
import type { Rotation } from '../rotation/model/phases.ts';

export interface Compromise {
  readonly host: string;
  /** The incarnation that was banned. A higher one belongs to a machine that an operator has let in since. */
  readonly incarnation: number;
  readonly reportedAtMs: number;
  /** From when the intruder may have had the host. */
  readonly sinceMs: number;
  /** How long a secret keeps its old version once it can be rotated. */
  readonly windowMs: number;
  readonly ways: readonly WayIn[];
  readonly items: readonly Item[];
}

/** A way to join that the host had. The rows of one join token share their expiry. */
export type WayIn =
  | {
      readonly method: 'pool-token' | 'jwt';
      readonly pool: string;
      /** When the pool got a token that the host cannot have. */
      readonly closedAtMs?: number | undefined;
    }
  | { readonly method: 'join-token'; readonly hosts: readonly string[]; readonly expiresAtMs: number };

export interface Join {
  readonly host: string;
  readonly atMs: number;
  /** Absent, like `address`, if the audit log no longer has the join. */
  readonly method?: string | undefined;
  readonly pool?: string | undefined;
  readonly address?: string | undefined;
}

export interface Outcome {
  /** `seen`: the hub has observed it. `declared`: an operator says so. */
  readonly how: 'seen' | 'declared' | 'trusted' | 'evicted';
  readonly by: string;
  readonly atMs: number;
}

/** In the order in which an operator works through them. */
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
      /** A rotation that was already running has used half of the window. */
      readonly hasWaited?: boolean;
      readonly wasStarted?: boolean;
      /** The error code with which the last start failed. */
      readonly refusal?: string | undefined;
    }
);

/** Why a restored hub asks for `host compromised`: it has lost the list, or has admitted the host with a revoked credential. */
export type ReportCause = 'lost' | 'revoked_join';

export type SecretItem = Extract<Item, { kind: 'secret' }>;

/** What one host could know or do. */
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
  /** Data may need the secret, so the hub sets no deadline for it. */
  readonly hasNoDeadline?: boolean;
  /** The hub cannot rotate a fixed value, or a vendor's key. */
  readonly needsPerson?: 'fixed' | 'vendor' | undefined;
  /** It looks like a key and has no declared use, so only a person may end a version. */
  readonly isLikelyKey?: boolean;
  readonly highest: number;
  /** The versions that have not ended. */
  readonly valid: readonly number[];
  /** Ended versions that a host, or the system of an issuer, may still accept. */
  readonly unconfirmed: readonly number[];
  readonly running?: Rotation | undefined;
  /** Set if the secret's issuer is on a host that the hub accepts. */
  readonly issuerHost?: string | undefined;
}

export interface Facts {
  readonly nowMs: number;
  readonly heartbeatMs: number;
  readonly secrets: ReadonlyMap<string, SecretFacts>;
  /** The ids of each pool's valid tokens. */
  readonly poolTokens: ReadonlyMap<string, readonly string[]>;
  /** `HOST/NAME` of the listed stores that still depend on a locked-out host. */
  readonly orphanedStores: ReadonlySet<string>;
  /** Hosts whose key was pinned on first use since the intrusion, or is about to be. */
  readonly firstUseHosts: readonly string[];
  /** No root from before the last restore is trusted any more. */
  readonly isRestoredRootReplaced: boolean;
  /** Read only while the hub asks for a report. */
  readonly isHostActive: boolean;
  /** The hosts in question that are evicted, or that this request evicts. */
  readonly evicted: ReadonlyMap<string, Knowledge>;
}

export function idOf({ kind, name }: Pick<Item, 'kind' | 'name'>): string {
  return `${kind}:${name}`;
}

export function isOpen({ outcome }: Item): boolean {
  return outcome === undefined;
}

/** `false` if the hub has only asked for a report, and an operator has found none necessary. */
export function isReported({ items }: Compromise): boolean {
  return items.every((item) => item.kind !== 'report' || isOpen(item));
}
