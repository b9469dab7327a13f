/** The granted names in memory, and which of them go into a certificate. */
import { isIP } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { canonicalName, dnsNamesOf, expandName, isBuiltInName, isDnsName, isNamePattern } from '@rollcall/x509';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { EVERY_HOST, readLastChange } from '../../database/changes.ts';
import type { Db } from '../../database/schema.ts';
import type { Readable, Tables } from '../../database/trust-row.ts';
import type { Registry } from '../../fleet/registry/registry.ts';
import { type GrantedNames, readGrantedNames } from './name-rows.ts';

interface Deps extends Tables {
  readonly registry: Pick<Registry, 'get'>;
  readonly trust: Pick<TrustKeeper, 'record' | 'problem'>;
  readonly trustDomain: string;
  /** Every URL of the hub. A reload can change them. */
  readonly hubUrls: () => readonly (string | undefined)[];
}

export class LiveNames {
  readonly #deps: Deps;
  #granted: GrantedNames = new Map();
  #exact: ReadonlySet<string> = new Set();
  #readUpTo = -1;
  #hub = { urls: '', names: new Set<string>() };
  /** Increases when the grants have changed. */
  revision = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#granted.size === 0;
  }

  async catchUp(db: Db = this.#deps.db): Promise<void> {
    const version = await readLastChange(db, EVERY_HOST);
    if (version === this.#readUpTo) return;
    const granted = await readGrantedNames(db, this.#deps.vault);
    if (JSON.stringify([...granted]) !== JSON.stringify([...this.#granted])) this.revision += 1;
    this.#granted = granted;
    this.#exact = new Set([...granted.values()].flatMap((rows) => rows.map(({ name }) => name)));
    this.#readUpTo = version;
  }

  isReserved(name: string): boolean {
    const urls = this.#deps.hubUrls();
    if (urls.join() !== this.#hub.urls) this.#hub = { urls: urls.join(), names: new Set(urls.map(hostOf)) };
    return this.#hub.names.has(name) || isBuiltInName(name, this.#deps.trustDomain);
  }

  /** Sorted. A damaged row gives `unreadable`, because a certificate without its name would break the server's clients. */
  grantedTo(host: string, use: CsrUse): Readable<readonly string[]> {
    const { trust } = this.#deps;
    const names = new Set<string>();
    for (const holder of this.#holdersOf(host, use)) {
      for (const { name: granted, isIntact } of this.#granted.get(holder) ?? []) {
        if (!isIntact) return 'unreadable';
        if (trust.problem !== null && trust.record.removedGrants?.includes(`name ${granted} ${holder}`)) continue;
        const name = isNamePattern(granted) ? expandName(granted, host) : granted;
        // A host that picks its own id must not get another server's name through a pattern.
        if (name === undefined || (name !== granted && this.#exact.has(name))) continue;
        if (!this.isReserved(name)) names.add(name);
      }
    }
    return [...names].sort();
  }

  /** All names of a new certificate. Throws `unavailable` for a damaged row. */
  of(host: string, use: CsrUse): { readonly dnsNames: readonly string[]; readonly ipAddresses: readonly string[] } {
    const granted = this.grantedTo(host, use);
    if (granted === 'unreadable') throw new RollcallError('unavailable', { because: 'store_unreadable' });
    return {
      dnsNames: [...dnsNamesOf(this.#deps.trustDomain, host, use), ...granted.filter((name) => isIP(name) === 0)],
      ipAddresses: granted.filter((name) => isIP(name) !== 0),
    };
  }

  #holdersOf(host: string, use: CsrUse): readonly string[] {
    if (use !== 'listener') return use.startsWith('service/') ? [`/${use}`] : [];
    const pool = this.#deps.registry.get(host)?.pool ?? null;
    return pool === null ? [host] : [host, `pool:${pool}`];
  }
}

/** The names in the hub's own certificate. Verifiers of JWT-SVIDs fetch the keys from an advertised URL, and check its name. */
export function namesOfHub(
  host: string,
  advertiseUrls: readonly string[] = [],
): { readonly dnsNames: readonly string[]; readonly ipAddresses: readonly string[] } {
  const advertised = advertiseUrls.map(hostOf).filter((name) => isIP(name) !== 0 || isDnsName(name));
  const names = [...new Set([host, ...advertised])];
  return { dnsNames: names.filter((name) => isIP(name) === 0), ipAddresses: names.filter((name) => isIP(name) !== 0) };
}

function hostOf(url = ''): string {
  return canonicalName(URL.parse(url)?.hostname ?? '');
}
