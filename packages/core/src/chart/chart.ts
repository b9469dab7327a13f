/** What the Helm chart tells the hub, and what follows from that for a fleet file. */
import { type DeclaredPool, type FleetFile, findNamed } from '../fleet-file/file.ts';
import { ALL_HOSTS, POOL_PREFIX } from '../keys/participant.ts';

/** The content of `chart.json`. */
export interface Chart {
  readonly namespace: string;
  /** The name of the hub's StatefulSet and ConfigMap. */
  readonly name: string;
  readonly kekSecret: string;
  readonly createsKek: boolean;
  /** The hub comes from a backup. */
  readonly restores: boolean;
  /** The namespaces that get the hub-root file. */
  readonly rootNamespaces: readonly string[];
  readonly hasFleet: boolean;
  /** The pool of the release's agent. */
  readonly agentPool?: string;
  /** The settings of that pool, unless an operator sets it up. */
  readonly pool?: DeclaredPool;
}

/** The ConfigMap with the hub-root file. */
export function rootMapOf({ name }: Chart): string {
  return `${name}-root`;
}

export function lacksIssuer({ jwt }: DeclaredPool): boolean {
  return jwt?.platform === 'kubernetes' && jwt.issuer === undefined;
}

/** A rule for Kubernetes without an issuer means the hub's own cluster. */
export function withIssuer(file: FleetFile, issuer: string): FleetFile {
  const pools = Object.entries(file.pools ?? {}).map(([name, pool]): [string, DeclaredPool] => [
    name,
    pool.jwt && lacksIssuer(pool) ? { ...pool, jwt: { ...pool.jwt, issuer } } : pool,
  ]);
  return file.pools ? { ...file, pools: Object.fromEntries(pools) } : file;
}

/** Declares the pool as the hub has it, so that pruning neither removes it nor brings back a revoked rule. */
export function withPoolKept(file: FleetFile, name: string, present: FleetFile): FleetFile {
  const kept = findNamed(present.pools, name);
  if (file.pools === undefined || kept === undefined) return file;
  return { ...file, pools: { ...file.pools, [name]: { ...kept, ...findNamed(file.pools, name) } } };
}

/** The agent needs each secret that it may adopt. */
export function withAdopter(file: FleetFile, pool: string | undefined): FleetFile {
  if (file.secrets === undefined || pool === undefined) return file;
  const adopter = POOL_PREFIX + pool;
  const secrets = Object.entries(file.secrets).map(([name, secret]) => {
    const { used_by = [] } = secret;
    const lacksIt = 'adopt_from' in secret && !used_by.includes(adopter) && !used_by.includes(ALL_HOSTS);
    return [name, lacksIt ? { ...secret, used_by: [...used_by, adopter] } : secret] as const;
  });
  return { ...file, secrets: Object.fromEntries(secrets) };
}
