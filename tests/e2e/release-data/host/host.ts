/** What `record.ts` and the test both know about the archive of a host with systemd. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { django } from '../../../field/django/member.ts';
import { type Disk, prepareImage } from '../../../field/harness/image.ts';
import { NotYet, waitUntil } from '../../harness/wait-until.ts';
import { bootMachine, type Machine } from '../../package/machines.ts';
import { archiveOf } from '../archive.ts';

/** `/run/facts.json`. No scan searches `/run`, which also has the files from before the rotations, in `first`. */
export interface HostFacts {
  readonly stoppedAtMs: number;
  /** What `web` signed with the first and the second version. */
  readonly signatures: readonly [string, string];
}

export interface Host extends Machine {
  /** Its root directory, as the test sees it. */
  readonly disk: string;
}

/** Where the release has left each rotation. In that of `queue`, the worker is restarting in its turn. */
export const phases: Readonly<Record<string, string>> = {
  token: 'observe',
  session: 'observe',
  mail: 'accept',
  data: 'switch',
  shop: 'accept',
  blog: 'switch',
  queue: 'switch',
};

export const LIST_TURNS = `runuser -u rollcall -- python3 -c "import sqlite3
for row in sqlite3.connect('file:/var/lib/rollcall/hub.db?mode=ro', uri=True).execute('select * from restart_turns'): print(*row)"`;

export function hostArchiveOf(commit: string): string {
  return archiveOf(commit).replace(/\.tar\.gz$/, '.host.tar.gz');
}

/** The field suite has already built the default disk, which has PostgreSQL. */
export async function bootHost(
  cleanup: AsyncDisposableStack,
  software: Disk = { packages: django.packages },
): Promise<Host> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  cleanup.defer(() => rmSync(dir, { recursive: true }));
  const disk = join(dir, 'control');
  const machine = await bootMachine(await prepareImage(software), disk);
  cleanup.defer(() => machine.stop());
  machine.write('/etc/hosts', '127.0.0.1 localhost control\n');
  return { ...machine, disk };
}

export async function askHub<T>(host: Machine, path: string, body?: object): Promise<T> {
  const post = body === undefined ? '' : `--json '${JSON.stringify(body)}'`;
  return JSON.parse(await host.run(`curl -sS --unix-socket /run/rollcall/operator.sock ${post} http://hub/v1/${path}`));
}

/** Ends only phases in which nothing is unverified. Resolves when the rotation is in `goal`, and only waits for `waitsFor`. */
export async function advanceTo(host: Machine, secret: string, goal: string, waitsFor?: RegExp): Promise<void> {
  const advance = async (): Promise<true> => {
    const { rotation, blockers, unverified = [] } = await askHub<RotationStatus>(host, `rotations/${secret}`);
    const stops = [...blockers, ...unverified.filter(({ accepted }) => !accepted)];
    if (rotation.phase === goal && stops.every(({ code }) => waitsFor?.test(code))) return true;
    if (stops.length === 0) await askHub(host, `rotations/${secret}/advance`, { from: rotation.phase });
    throw new NotYet(JSON.stringify([rotation.phase, stops]));
  };
  await waitUntil(`${secret} is in the phase ${goal}`, advance, { withinMs: 240_000, everyMs: 1_000 });
}
