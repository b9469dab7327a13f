/**
 * A vendor's API keys, modeled on AWS access keys. There is room for two, and a disabled one keeps its place. A value is shown
 * only once. Changes and uses take a while to show.
 */
import type { Issuer } from '@rollcall/agent/internal/simulator';
import { encodeHex } from '@rollcall/core/bytes';
import { PlatformError } from '@rollcall/platforms/secret-store';
import type { World } from '../world.ts';
import { RemoteApi } from './remote-api.ts';

export interface Key {
  readonly id: string;
  readonly value: string;
  /** The seed of the attempt that created it, or `BY_HAND`. */
  readonly origin: string;
  state: 'enabled' | 'disabled' | 'destroyed';
  /** Follows `state` after a delay. */
  works: boolean;
  /** The time of each caller's last use that the vendor shows. */
  readonly uses: Map<string, number>;
}

export const BY_HAND = 'by hand';
const ROOM = 2;

export class Vendor {
  /** Includes the destroyed ones. */
  readonly keys: Key[] = [];
  readonly api: RemoteApi;
  /** Whether the issuer has the optional operations `check` and `list`. */
  readonly canList: boolean;
  readonly #world: World;
  readonly #delayMs: number;

  constructor(world: World) {
    this.#world = world;
    this.api = new RemoteApi(world, 'vendor');
    this.canList = world.knobs.choices.hasStrayKey ?? world.dice.chance(0.7);
    this.#delayMs = world.dice.pick([0, 6_000]);
  }

  get working(): readonly Key[] {
    return this.keys.filter(({ works }) => works);
  }

  get hasRoom(): boolean {
    return this.keys.filter(({ state }) => state !== 'destroyed').length < ROOM;
  }

  find(value: string | undefined): Key | undefined {
    return this.keys.find((key) => key.value === value);
  }

  add(origin: string): Key {
    if (!this.hasRoom) throw new PlatformError('refused', 'the account has two keys already');
    const id = `key-${this.keys.length + 1}`;
    const value = `vk_${encodeHex(this.#world.dice.bytes(24))}`;
    const key: Key = { id, value, origin, state: 'disabled', works: this.keys.length === 0, uses: new Map() };
    this.keys.push(key);
    this.set(key, 'enabled');
    return key;
  }

  set(key: Key | undefined, state: Key['state']): void {
    if (key === undefined || key.state === 'destroyed' || key.state === state) return;
    this.#world.record(`vendor: ${key.id} is ${state}`);
    key.state = state;
    this.#later(() => {
      key.works = key.state === 'enabled';
    });
  }

  /** Returns whether the vendor accepts the request. */
  use(value: string, caller: string): boolean {
    const key = this.find(value);
    const atMs = this.#world.scheduler.nowMs;
    if (key?.works !== true) return false;
    this.#later(() => key.uses.set(caller, Math.max(atMs, key.uses.get(caller) ?? 0)));
    return true;
  }

  /** Does no more than the contract of an issuer demands. In particular, it ignores `keep`, like a user's command. */
  issuer(): Issuer {
    const { api } = this;
    const setter = (action: string, state: Key['state']) => (value: string) =>
      api.change(action, () => this.set(this.find(value), state));
    return {
      kind: 'command',
      changes: {
        create: (_current, { seed }) => api.change('create', () => this.#create(seed)),
        enable: setter('enable', 'enabled'),
        disable: setter('disable', 'disabled'),
        destroy: setter('destroy', 'destroyed'),
      },
      test: (value) => api.read(() => this.use(value, 'issuer')),
      usage: async (versions, cursor, note) => {
        const uses = await api.read(() =>
          versions.flatMap(({ version, value }) =>
            [...(this.find(value)?.uses ?? [])].map(([address, atMs]) => ({ version, address, userAgent: '', atMs })),
          ),
        );
        for (const use of uses.sort((a, b) => a.atMs - b.atMs))
          if (!cursor.listed?.includes(JSON.stringify(use))) note(use);
        cursor.listed = uses.map((use) => JSON.stringify(use));
        return { delayMs: this.#delayMs, gaps: [] };
      },
      ...(this.canList && this.#inspection()),
    };
  }

  #inspection(): Pick<Issuer, 'check' | 'list'> {
    const list = (known: readonly string[]) =>
      this.api.read(() =>
        this.keys
          .filter(({ state }) => state === 'enabled')
          .map(({ id, value }) => ({ id, isKnown: known.includes(value) })),
      );
    return {
      list,
      async check(current) {
        const other = (await list([current])).find(({ isKnown }) => !isKnown);
        if (other !== undefined) throw new Error(`${other.id} has the second place`);
      },
    };
  }

  #create(seed: string): string {
    for (const key of this.keys.filter(({ origin }) => origin === seed)) {
      this.#world.coverage.note('a repeated attempt replaced its key');
      this.set(key, 'destroyed');
    }
    return this.add(seed).value;
  }

  #later(show: () => void): void {
    const { scheduler, dice } = this.#world;
    if (this.#delayMs === 0) show();
    else scheduler.after(dice.below(this.#delayMs), 'the vendor catches up', show);
  }
}
