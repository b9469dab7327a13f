/** Pending edits of a unit whose files are on a real file system. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { findCopies } from '@rollcall/core/internal/managed-files';
import { expect, it, onTestFinished } from 'vitest';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { systemEdits } from '../adapters/units/edit-ports.ts';
import { EditWatch } from './watch-edits.ts';

const secretOf = (secret: string, version: number): string => `${secret}-0123456789-abcdefghijkl-${version}`;
const textOf = (port: number, version = 1): string => {
  const both = `a=${secretOf('api', version)}\nb=${secretOf('db', version)}\n`;
  return `port=${port}\n${both}both=${Buffer.from(both).toString('base64')}\n`;
};

class Host {
  readonly directory = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/rollcall-edits-`));
  readonly file = `${this.directory}/web.conf`;
  readonly unitFile = `${this.directory}/web.service`;
  readonly dropIn = `${this.directory}/override.conf`;
  nowMs = 1_000_000_000;
  secrets = ['api', 'db'];
  name: string | undefined = 'web';
  writes = 0;
  needsReload = false;
  run = { invocation: '', startedAtMs: 0 };
  watch = this.startAgent();

  constructor() {
    onTestFinished(() => fs.rmSync(this.directory, { recursive: true }));
    this.write(textOf(80)).write('[Service]\n', this.unitFile).restart();
  }

  startAgent(): EditWatch {
    const show = async () => ({
      ...{ InvocationID: this.run.invocation, FragmentPath: this.unitFile },
      NeedDaemonReload: this.needsReload ? 'yes' : 'no',
    });
    return new EditWatch({
      ...{ files: systemTokenFileStorage, directory: '/nonexistent', systemd: { show } },
      clock: { now: () => this.nowMs, monotonic: () => this.nowMs },
      edits: { ...systemEdits, listOverrides: async () => [this.dropIn], volatileDirectory: this.directory },
    });
  }

  write(text: string, path = this.file, afterMs = 60_000): this {
    this.nowMs += afterMs;
    fs.writeFileSync(`${path}.new`, text);
    fs.utimesSync(`${path}.new`, this.nowMs / 1_000, this.nowMs / 1_000);
    fs.renameSync(`${path}.new`, path);
    return this;
  }

  restart(): this {
    this.nowMs += 1_000;
    this.run = { invocation: `run-${this.nowMs}`, startedAtMs: this.nowMs };
    return this;
  }

  async poll(): Promise<ReturnType<EditWatch['pendingOf']>> {
    this.nowMs += 1_000;
    const content = fs.readFileSync(this.file);
    const managed = this.secrets.map((name) => {
      const values = [1, 2].map((version) => ({ secret: secretOf(name, version), user: '' }));
      return { name, path: this.file, inFile: { found: { content, copies: findCopies(content, { values }) } } };
    });
    const loaded = Object.fromEntries(this.secrets.map((name) => [name, { holding: 1, writes: this.writes }]));
    const unit = {
      config: { unit: 'web.service', name: this.name, files: [this.file] },
      memory: { run: { ...this.run, loaded } },
      facts: { ...this.run, state: 'running' },
    } as never;
    await this.watch.resume(unit);
    await this.watch.poll(unit, managed as never);
    return this.watch.pendingOf(unit);
  }
}

async function settled(changes: Partial<Host> = {}): Promise<Host> {
  const host = Object.assign(new Host(), changes);
  expect(await host.poll()).toBeUndefined();
  return host;
}

it.each<[string, (host: Host) => unknown]>([
  ['a restart', (host) => host.restart()],
  ['the old content', (host) => host.write(textOf(80, 2))],
  ['a proven reload', (host) => Object.assign(host, { writes: 1 })],
])('reports an edit until %s', async (_what, end) => {
  const host = await settled();
  expect(await host.write(textOf(81)).poll()).toEqual({ unit: 'web.service', file: host.file, sinceMs: host.nowMs });
  end(host);
  expect(await host.poll()).toBeUndefined();
  expect(await host.write(textOf(82)).poll()).toBeDefined();
});

it('treats neither a new secret nor identical content as an edit', async () => {
  const host = await settled();
  expect(await host.write(textOf(80)).write('[Service]\n', host.unitFile).poll()).toBeUndefined();
  expect(await host.write(textOf(80, 2)).poll()).toBeUndefined();
});

it.each([80, 81])('keeps its result when another secret of the file is connected: port %s', async (port) => {
  const host = await settled({ secrets: ['api'] });
  const before = await host.write(textOf(port)).poll();
  host.secrets = ['api', 'db'];
  expect(await host.poll()).toEqual(before);
  expect(await host.write(textOf(port, 2)).poll()).toEqual(before);
});

it('detects an edit that was made while the agent was down', async () => {
  const host = await settled();
  host.watch = host.write(textOf(81)).startAgent();
  expect(await host.poll()).toBeDefined();
});

it('reports no edit if it has not seen the content that the daemon loaded', async () => {
  const host = new Host();
  expect(await host.write(textOf(81)).poll()).toBeUndefined();
  expect(await host.write(textOf(80)).poll()).toBeUndefined();
});

it.each(['unitFile', 'dropIn'] as const)('reports a changed %s until a restart after daemon-reload', async (file) => {
  const host = await settled();
  host.write('[Service]\nUser=nobody\n', host[file]).needsReload = true;
  expect(await host.poll()).toMatchObject({ file: 'its unit file' });
  expect(await host.restart().poll()).toBeDefined();
  host.needsReload = false;
  expect(await host.restart().poll()).toBeUndefined();
});

it('only warns for a unit of --restart-unit', async () => {
  const host = await settled({ name: undefined });
  expect(await host.write(textOf(81)).poll()).toMatchObject({ onlyWarns: true });
});

it('ignores a file that the program rewrites after each start', async () => {
  const host = await settled();
  expect(await host.write(textOf(81), host.file, 3_000).poll()).toBeDefined();
  await host.restart().poll();
  expect(await host.write(textOf(82), host.file, 3_000).poll()).toBeUndefined();
  await host.restart().poll();
  expect(await host.write(textOf(83)).poll()).toBeDefined();
});

it.each([
  [60_000, true],
  [3_600_000, false],
])('classifies 12 changes that are %s ms apart', async (pauseMs, isEdit) => {
  const host = await settled();
  for (let port = 1; port <= 12; port += 1) await host.write(textOf(port), host.file, pauseMs).poll();
  expect((await host.poll()) !== undefined).toBe(isEdit);
});

it.each([
  ['rollcall-front.conf', false],
  ['override.conf', true],
])('decides whether a new drop-in %s is an edit: %s', async (name, isEdit) => {
  const host = new Host();
  Object.assign(host, { dropIn: `${host.directory}/${name}` });
  await host.poll();
  host.write('[Unit]\n', host.dropIn);
  expect((await host.poll()) !== undefined).toBe(isEdit);
});
