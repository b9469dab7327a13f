/**
 * The guarantee "Readable keys", judged by the variables of the fake processes and the text of the managed files. Each
 * process writes and reads all the time, and so does a job behind each file.
 */
import { environmentOf, findListedKeys, type Token, type Tokens } from '@rollcall/run/internal/credentials';
import { Violation } from '../engine/scheduler.ts';
import type { Host } from '../restarts/host.ts';
import type { Instance } from '../restarts/services.ts';
import type { Site } from '../restarts/site.ts';
import { EARLIER_KEY, ENCRYPTS, firstKeysOf, formatFile, LIFETIME_MS, parseFile, SIGNS } from './secrets.ts';

export interface Holder {
  readonly name: string;
  readonly host: Host;
  readonly secret: string;
  /** It writes with the first. */
  readonly keys: readonly string[];
}

/** When each key last signed or encrypted. A key leaves when nothing needs it any more. */
type Data = Map<string, number>;

export class Writings {
  /** Jobs, and the commands that re-encrypt. */
  readonly others: Set<Holder> = new Set();
  /** Whether each host has its own data. Signatures always travel between hosts. */
  readonly isLocal: boolean;
  /** `SECRET VERSION` of those that an operator has asked the hub to destroy. */
  readonly condemned: Set<string> = new Set();
  /** A program on a further host, whose data is always its own. */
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

  /** Call after each step. */
  check(): void {
    const { nowMs } = this.#site.world.scheduler;
    // A process that has ended in this step wrote until now.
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
    // A job can start on any host at any time.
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

  /** A person's word. From now on, this host may lose data of the secret, but the hub must still keep the keys. */
  giveUp(secret: string, host: Host): void {
    this.#givenUp.add(`${secret} ${host.name}`);
  }

  /** Call right after a restore. Returns the keys that the hub has lost and must take back, because a host has used them. */
  noteRestore(): string[] {
    const { tokenVersions } = this.#site.world.snapshot;
    const lost = [...this.#archived].filter(([id]) => !tokenVersions.has(id));
    for (const [id] of lost) this.#archived.delete(id);
    return lost.map(([, key]) => key).filter((key) => [...this.#data.values()].some((data) => data.has(key)));
  }

  /** Rewrites what was there when the command began. */
  reencrypt(host: Host, { other }: Token, beganAtMs: number): void {
    const data = this.#of(ENCRYPTS, host);
    if (other !== undefined && (data.get(other.token) ?? 0) <= beganAtMs) data.delete(other.token);
  }

  isReadableWith(host: Host, key: Token | undefined): boolean {
    return [...this.#of(ENCRYPTS, host).keys()].every((needed) => needed === key?.token);
  }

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

/** What `rollcall run` puts into the variable of a process. */
export function keysOfProcess(host: Host, secret: string, token: Token): string[] {
  const tokens = host.files.get(secret) as Tokens;
  const of = { secret, path: '', agentPath: '', variable: 'APP_KEY' };
  const listed = findListedKeys(of, tokens, { APP_KEY: firstKeysOf(secret).join() });
  return environmentOf([{ ...of, ...token, list: tokens.list, listed }], undefined)['APP_KEY']?.split(',') ?? [];
}
