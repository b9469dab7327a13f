/** The configuration file of a program, in memory. The agent's real code for managed files edits it. */
import type { OpenFile } from '@rollcall/agent/internal/simulator';
import type { World } from '../world.ts';

export class ConfigFile {
  readonly path: string;
  content: Buffer = Buffer.alloc(0);
  modifiedAtMs = 0;
  /** The versions before the last change. */
  previousVersions: ReadonlyMap<string, number> = new Map();
  /** Another program than the agent has changed it last. */
  isForeign = false;
  /** The agent has not opened it since its last change. */
  isUnread = false;
  hasBeenOverwritten = false;
  /** Each content that it has had, from which a deployment tool can take an old one. */
  readonly history: Buffer[] = [];
  readonly #world: World;
  readonly #onChange: () => void;
  /** Resolves when the agent's last use of the file has finished. */
  #lock: Promise<unknown> = Promise.resolve();

  constructor(world: World, path: string, onChange: () => void) {
    this.#world = world;
    this.path = path;
    this.#onChange = onChange;
  }

  /** Returns the version of each secret in the file. */
  readVersions(): Map<string, number> {
    const values = [...this.content.toString().matchAll(/_TOKEN=(.*)/g)].map(([, value = '']) => value);
    const known = values.flatMap((value) => this.#world.tokens?.ledger.values.get(value) ?? []);
    return new Map(known.map(({ secret, version }) => [secret, version]));
  }

  /** Gives the file its first content. */
  install(versions: ReadonlyMap<string, number>): void {
    this.#write(this.format(versions), false);
  }

  /** Returns the content with these versions. */
  format(versions: ReadonlyMap<string, number>): Buffer {
    const lines = [...(this.#world.tokens?.ledger.values ?? [])]
      .filter(([, { secret, version }]) => versions.get(secret) === version)
      .map(([value, { secret }]) => `${secret.toUpperCase()}_TOKEN=${value}\n`);
    return Buffer.from(`WORKERS=4\n${lines.sort().join('')}`);
  }

  /** Writes the file as another program than the agent does. */
  overwrite(content: Buffer): void {
    if (!content.equals(this.content)) this.#write(content, true);
  }

  /** Call when the agent starts, because a killed agent never releases the file. */
  unlock(): void {
    this.#lock = Promise.resolve();
  }

  /** Gives the file to one of the agent's loops at a time. */
  use<Result>(act: (file: OpenFile) => Promise<Result>): Promise<Result> {
    const result = this.#lock.then(() => act(this.#open()));
    this.#lock = result.catch(() => undefined);
    return result;
  }

  #open(): OpenFile {
    const { scheduler, dice } = this.#world;
    const { content } = this;
    this.isUnread = false;
    return {
      content,
      uid: 0,
      assertReplaceable: async () => undefined,
      replace: async (next, confirm) => {
        await scheduler.park('writes a managed file', dice.below(dice.chance(0.1) ? 2_000 : 20));
        if ((await confirm?.()) === false || this.content !== content) return false;
        this.#write(Buffer.from(next), false);
        await scheduler.park('syncs a managed file');
        return true;
      },
    };
  }

  #write(content: Buffer, isForeign: boolean): void {
    this.previousVersions = this.readVersions();
    this.content = content;
    this.isForeign = isForeign;
    this.isUnread = isForeign;
    this.hasBeenOverwritten ||= isForeign;
    this.modifiedAtMs = this.#world.scheduler.nowMs;
    if (!this.history.some((earlier) => earlier.equals(content))) this.history.push(content);
    this.#onChange();
  }
}
