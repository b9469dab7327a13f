/**
 * The simulator's check of the "readable keys" guarantee: every program must have all the keys that existing data and
 * unexpired signatures need, and the hub must keep every encryption key until an operator destroys it.
 *
 * The check reads the keys from the variables of the simulated processes, and from the text of the managed files (the
 * user's own files, which the agent edits). It assumes that every process, and a job behind each managed file,
 * constantly writes with its first key and reads everything that was written.
 */
import { environmentOf, findListedKeys, type Token, type Tokens } from '@rollcall/run/internal/credentials';
import { Violation } from '../engine/scheduler.ts';
import type { Host } from '../restarts/host.ts';
import type { Instance } from '../restarts/services.ts';
import type { Site } from '../restarts/site.ts';
import { EARLIER_KEY, ENCRYPTS, firstKeysOf, formatFile, LIFETIME_MS, parseFile, SIGNS } from './secrets.ts';

/** A process or file that contains the keys of one secret. */
export interface Holder {
  readonly name: string;
  readonly host: Host;
  readonly secret: string;
  /** The keys with which it can read. It writes with the first key. */
  readonly keys: readonly string[];
}

/**
 * The keys that existing data needs, each with the time when it last signed or encrypted. A key is removed once nothing
 * needs it.
 */
type Data = Map<string, number>;

/** Tracks which keys the written data needs, and fails the run if a reader or the hub lacks one of them. */
export class Writings {
  /** The running jobs and re-encryption commands. `jobs.ts` adds and removes them. */
  readonly others: Set<Holder> = new Set();
  /** Whether each host has its own data. Signatures always travel between hosts. */
  readonly isLocal: boolean;
  /** `SECRET VERSION` of the versions that an operator has asked the hub to destroy. */
  readonly condemned: Set<string> = new Set();
  /** A program on an additional host (see `guest.ts`). Its data is never shared with other hosts. */
  guest: Instance | undefined;
  readonly #site: Site;
  readonly #data = new Map<string, Data>();
  /** `SECRET HOST` of the data that an operator has given up. */
  readonly #givenUp = new Set<string>();
  /** By `SECRET VERSION`: the keys that backups may need. */
  readonly #archived = new Map<string, string>();
  readonly #keysOfProcess = new WeakMap<Token, readonly string[]>();
  #holders: readonly Holder[] = [];

  constructor(site: Site, isLocal: boolean) {
    this.#site = site;
    this.isLocal = isLocal;
  }

  /** Records what is being written, and fails the run if a needed key is missing. Call it after each step. */
  check(): void {
    const { nowMs } = this.#site.world.scheduler;
    // Include the previous step's holders, because a process that has exited in this step wrote until now.
    const before = this.#holders;
    this.#holders = [...this.#listDaemons(), ...this.others, ...this.#readFiles()];
    for (const { host, secret, keys } of [...before, ...this.#holders])
      this.#of(secret, host).set(keys[0] ?? '', nowMs);
    const signatures = this.#of(SIGNS);
    for (const [key, atMs] of signatures) if (nowMs - atMs >= LIFETIME_MS) signatures.delete(key);

    for (const holder of this.#holders) {
      this.#expectReader(holder);
      if (holder.secret === ENCRYPTS && !holder.keys.includes(EARLIER_KEY))
        this.#fail(`${holder.name} lacks the key from before Rollcall`);
    }
    // The token files need all keys too, because a job can start on any host at any time.
    for (const host of this.#listHosts())
      for (const [secret, { accept }] of host.files)
        this.#expectReader({
          name: `the token file on ${host.name}`,
          host,
          secret,
          keys: accept.map(({ token }) => token),
        });
    this.#expectHubToKeep();
  }

  /**
   * Records an operator's explicit decision that this host may lose its data for the secret from now on. The hub must
   * still keep the keys.
   */
  giveUp(secret: string, host: Host): void {
    this.#givenUp.add(`${secret} ${host.name}`);
  }

  /**
   * Returns the keys that a restore has removed from the hub, and that the hub must recover because data needs them.
   * Call it directly after the restore, so that the missing versions do not fail the run.
   */
  noteRestore(): string[] {
    const { tokenVersions } = this.#site.world.snapshot;
    const lost = [...this.#archived].filter(([id]) => !tokenVersions.has(id));
    for (const [id] of lost) this.#archived.delete(id);
    return lost.map(([, key]) => key).filter((key) => [...this.#data.values()].some((data) => data.has(key)));
  }

  /**
   * Records a successful re-encryption of the host's data. The token's other key is then no longer needed, unless
   * something has written with it after `beganAtMs`.
   */
  reencrypt(host: Host, { other }: Token, beganAtMs: number): void {
    const data = this.#of(ENCRYPTS, host);
    if (other !== undefined && (data.get(other.token) ?? 0) <= beganAtMs) data.delete(other.token);
  }

  /** Whether `key` alone can read all of the host's encrypted data. */
  isReadableWith(host: Host, key: Token | undefined): boolean {
    return [...this.#of(ENCRYPTS, host).keys()].every((needed) => needed === key?.token);
  }

  /** Fails the run if the holder lacks a key that the data needs, unless an operator has given up that data. */
  #expectReader({ name, host, secret, keys }: Holder): void {
    const data = this.#of(secret, host);
    for (const key of data.keys()) {
      if (keys.includes(key)) continue;
      if (this.#givenUp.has(`${secret} ${host.name}`)) data.delete(key);
      else {
        const row = [...this.#site.world.snapshot.tokenVersions.values()].find(({ text }) => text === key);
        this.#fail(`${name} lacks version ${row?.version} of ${secret}, which is needed`);
      }
    }
  }

  /** Fails the run if the hub has lost an encryption key that no operator has asked it to destroy. */
  #expectHubToKeep(): void {
    const { tokenVersions } = this.#site.world.snapshot;
    for (const [id, text] of this.#archived)
      if (tokenVersions.get(id)?.text !== text && !this.condemned.has(id)) this.#fail(`the hub has lost ${id}`);
    for (const [id, { secret, text }] of tokenVersions)
      if (secret !== SIGNS && text !== undefined) this.#archived.set(id, text);
  }

  #listDaemons(): Holder[] {
    return [...this.#site.instances, ...(this.guest ? [this.guest] : [])].flatMap(({ name, host, service, wrapper }) =>
      (wrapper?.processes ?? []).flatMap(({ tokens }) =>
        tokens.map((token, at) => {
          const secret = service.secrets[at] ?? '';
          const keys = this.#keysOfProcess.get(token) ?? keysOfProcess(host, secret, token);
          this.#keysOfProcess.set(token, keys);
          return { name, host, secret, keys };
        }),
      ),
    );
  }

  #readFiles(): Holder[] {
    return this.#listHosts().flatMap((host) =>
      host.managed.map(({ config: { path, secret }, text }) => {
        const name = `${path} on ${host.name}`;
        const keys = parseFile(text);
        if (text !== formatFile(keys)) this.#fail(`${name} has changed outside its keys`);
        return { name, host, secret, keys };
      }),
    );
  }

  #listHosts(): Host[] {
    return [...this.#site.hosts, ...(this.guest ? [this.guest.host] : [])];
  }

  /** Returns the data that `host` reads and writes with this secret, which is either its own or shared by the hosts. */
  #of(secret: string, host?: Host): Data {
    const id =
      (this.isLocal || (host && host === this.guest?.host)) && secret !== SIGNS ? `${secret} ${host?.name}` : secret;
    const data = this.#data.get(id) ?? new Map<string, number>();
    this.#data.set(id, data);
    return data;
  }

  #fail(text: string): void {
    this.#site.world.fail(new Violation('readable keys', text));
  }
}

/** Returns the keys that `rollcall run` puts into the environment variable of a process that starts with `token`. */
export function keysOfProcess(host: Host, secret: string, token: Token): string[] {
  const tokens = host.files.get(secret) as Tokens;
  const of = { secret, path: '', agentPath: '', variable: 'APP_KEY' };
  const listed = findListedKeys(of, tokens, { APP_KEY: firstKeysOf(secret).join() });
  return environmentOf([{ ...of, ...token, list: tokens.list, listed }], undefined)['APP_KEY']?.split(',') ?? [];
}
