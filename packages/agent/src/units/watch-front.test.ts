import { type Properties, parseProperties } from '@rollcall/core/internal/units';
import type { Log } from '@rollcall/core/ports';
import { expect, it } from 'vitest';
import { FrontWatch } from './watch-front.ts';

const CONFIG = { unit: 'web.service', front: 'rollcall-front-web.service' };
const FILTER = { IPAddressDeny: '0.0.0.0/0', IPAddressAllow: '127.0.0.0/8' };

class Host {
  server: Properties = {};
  written: string | undefined;
  loaded: string | undefined;
  fault: string | undefined;
  slice: Properties = {};
  isReadOnly = false;
  isDatedInFuture = false;
  reloads = 0;
  #nowMs = 0;
  readonly #watch = new FrontWatch({
    clock: { monotonic: () => this.#nowMs },
    log: { info: () => undefined, warn: () => undefined } as unknown as Log,
    systemd: {
      changeMarker: async () => '',
      show: async (unit) => {
        if (unit === CONFIG.unit) return { LoadState: 'loaded', ...this.server };
        if (unit.endsWith('.slice')) return this.slice;
        const isCurrent = this.loaded === this.written && !this.isDatedInFuture;
        return { ...parseProperties(this.loaded ?? ''), NeedDaemonReload: isCurrent ? 'no' : 'yes' };
      },
    },
    fronts: {
      readSettingsStamp: async () => JSON.stringify([this.server, this.reloads]),
      putFilter: async (_front, text) => {
        if (text === this.written) return false;
        if (this.isReadOnly) throw new Error('EROFS');
        this.written = text;
        return true;
      },
      reloadUnitFiles: async () => {
        this.loaded = this.written;
        this.reloads += 1;
      },
      readLocalRanges: async () => ['192.0.2.9/32'],
      readPathFault: async () => this.fault,
    },
  });

  async poll(change: Partial<Host> = {}): Promise<string | undefined> {
    Object.assign(this, change);
    this.#nowMs += 2_000;
    await this.#watch.poll(CONFIG);
    return this.#watch.problem && `${this.#watch.problem.problem} ${this.#watch.problem.cause}`;
  }
}

it('copies a new filter to the front with one reload, and removes it with the filter of the server', async () => {
  const host = new Host();
  expect([await host.poll(), host.reloads]).toEqual([undefined, 0]);
  expect([await host.poll({ server: FILTER }), await host.poll(), host.reloads]).toEqual([undefined, undefined, 1]);
  expect(host.loaded).toContain('IPAddressDeny=0.0.0.0/0');
  expect([await host.poll({ server: {} }), host.loaded]).toEqual([undefined, undefined]);
});

it('loads a filter that an earlier agent has only written, and keeps it while the unit fails to load', async () => {
  const earlier = new Host();
  await earlier.poll({ server: FILTER });
  const host = new Host();
  await host.poll({ server: FILTER, written: earlier.written });
  await host.poll({ server: { LoadState: 'bad-setting' } });
  expect(host.loaded).toContain('IPAddressDeny=0.0.0.0/0');
});

it.for([
  [{ server: FILTER, isReadOnly: true }, /^front_outdated .*IPAddressDeny/],
  [{ server: { PrivateNetwork: 'yes' } }, /^front_outdated .*network namespace/],
  [{ fault: 'a firewall drops it' }, /^front_path_broken web.service: a firewall/],
  [{ fault: 'a firewall drops it', server: { IPAddressDeny: '0.0.0.0/0' } }, /^front_path_broken .*IPAddressAllow/],
] as const)('reports %j until it is undone', async ([change, expected]) => {
  const host = new Host();
  expect(await host.poll(change)).toMatch(expected);
  expect(await host.poll({ server: {}, fault: undefined })).toBeUndefined();
});

it('reloads systemd only once if systemd keeps asking for a reload', async () => {
  const host = new Host();
  for (let count = 0; count < 10; count += 1) await host.poll({ server: FILTER, isDatedInFuture: true });
  expect(host.reloads).toBe(1);
});

it("copies the address filter of the server's slice", async () => {
  const host = new Host();
  expect(await host.poll({ server: { Slice: 'web.slice' }, slice: FILTER })).toBeUndefined();
  expect(host.loaded).toContain('IPAddressDeny=0.0.0.0/0');
});
