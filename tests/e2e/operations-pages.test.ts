/**
 * Runs the pages that assume an installed hub, without root or systemd. System paths move into a temporary directory,
 * and `systemctl` starts and stops a plain process. package/debian.main.test.ts covers the units.
 */
import { appendFileSync, copyFileSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus, ShowHostAnswer } from '@rollcall/protocol';
import { expect, it, onTestFinished, vi } from 'vitest';
import { root } from './harness/child.ts';
import { createDocumentWorld } from './harness/document-world.ts';
import { type Block, readBlocks } from './harness/documents.ts';
import { exchange } from './harness/exchange.ts';
import { startPostgres } from './harness/postgres.ts';
import { comparePrinted } from './harness/printed.ts';
import { createRecorder } from './harness/recorder.ts';
import { waitUntil, whileBlocked } from './harness/wait-until.ts';

vi.setConfig({ testTimeout: 300_000 });

const SYSTEM_PATH = /\/(?:etc|var\/lib|var\/backups)\/rollcall/g;
const DATA = './var/lib/rollcall';
const START_HUB = `rollcall hub init --dir /var/lib/rollcall --kek-file /etc/rollcall/kek --listen 127.0.0.1:7443
  systemctl start rollcall-hub`;

it('follows docs/operations/backup.md, also on a new machine with only the three files', async () => {
  const [backUp, ...restore] = blocksOf('docs/operations/backup.md');
  const hub = await installHub('web-1', 'web-3');
  await hub.follow([backUp as Block]);
  await hub.join('web-9');
  await hub.sh('rollcall host evict web-3 --yes');
  await hub.follow(restore);
  await hub.sh('rollcall hub accept-restore --yes');
  await hub.expectOnline('web-1', 'web-9');
  expect(await hub.sh('rollcall host show web-3')).toContain('evicted');

  for (const state of ['./web-3', './web-9']) await hub.stop(state);
  await hub.sh('rm /var/backups/rollcall/monday.backup');
  await hub.follow([backUp as Block]);
  await hub.sh(`
    systemctl stop rollcall-hub
    rm -r /var/lib/rollcall`);
  // The page shows the output of a restore that has the checkpoint.
  await hub.follow(restore.slice(1).map((block) => ({ ...block, printed: undefined })));
  await hub.sh('rollcall hub accept-restore --yes');
  await hub.expectOnline('web-1');
  await hub.join('web-2');
});

it('starts over with a new hub, and the token file keeps its token', async () => {
  const hub = await installHub();
  const rotate = async () => {
    await hub.sh('rollcall rotation start fleet-token --auto');
    await waitUntil(
      'the operator has confirmed',
      () => hub.sh('rollcall rotation advance fleet-token --from accept --yes').then(() => true),
      whileBlocked,
    );
  };
  const joinWithTokenFile = (state: string) =>
    hub.sh(`
      rollcall secret import fleet-token --file ./token
      rollcall host add web-1 > ./web-1.token
      rollcall agent start --config ./agent.yaml --state ${state} --join ./web-1.token`);
  await hub.sh(`
    (umask 077; head -c 48 /dev/urandom | base64 > ./token)
    echo "token_files: [{name: api, path: $PWD/fleet-token, secret: fleet-token}]" > ./agent.yaml`);
  await joinWithTokenFile('./before');
  await waitUntil('the token file exists', () => hub.sh('cat ./fleet-token/send'));
  // The new hub starts at version 1, so the old file needs a higher version.
  await rotate();
  await expect.poll(() => hub.sh('cat ./fleet-token/version'), { timeout: 60_000, interval: 250 }).toBe('2');
  const token = await hub.sh('cat ./fleet-token/send');

  await hub.stop('./before');
  await hub.sh(`
    systemctl stop rollcall-hub
    rm -r /var/lib/rollcall* /etc/rollcall/kek ./before
    cat ./fleet-token/send > ./token
    ${START_HUB}`);
  await joinWithTokenFile('./after');
  await expect.poll(() => hub.sh('cat ./fleet-token/version'), { timeout: 60_000, interval: 250 }).toBe('1');
  expect(await hub.sh('cat ./fleet-token/send')).toBe(token);
  await rotate();
  await expect.poll(() => hub.sh('cat ./fleet-token/send'), { timeout: 60_000, interval: 250 }).not.toBe(token);
});

it('follows docs/operations/hub-keys.md', async () => {
  const [intermediate, newRoot, ...replaceKek] = blocksOf('docs/operations/hub-keys.md');
  const hub = await installHub('web-1');
  await hub.sh('cp /var/lib/rollcall.offline-root-key.ca.pem root.ca.pem');
  for (const block of [intermediate, newRoot] as Block[]) {
    await hub.follow([block]);
    const isDone = async () => {
      const { rotation, blockers } = await hub.get<RotationStatus>('/v1/rotations/authority');
      if (rotation.phase === 'done') return true;
      if (blockers.length === 0) await hub.sh(`rollcall rotation advance authority --from ${rotation.phase} --yes`);
      return false;
    };
    // The hub may end a phase by itself, or find a new blocker, before the command arrives.
    await waitUntil('the authority is rotated', isDone, {
      refusals: ['rotation_moved_on', 'phase_blocked'],
      withinMs: 60_000,
      everyMs: 250,
    });
  }
  expect(await hub.sh('rollcall authority bundle')).toBe(await hub.sh('openssl x509 -in root-2.ca.pem'));
  await hub.follow(replaceKek);
  expect(await hub.sh('rollcall audit list')).toContain('hub.kek_rotated');
  await hub.expectOnline('web-1');
});

it('follows docs/operations/replicas.md', async (t) => {
  const postgres = await startPostgres();
  // Skipped where PostgreSQL is not installed.
  if (postgres === undefined) return t.skip('needs PostgreSQL');
  onTestFinished(() => void postgres.process.stdin?.end());
  const [migrate, addReplica] = blocksOf('docs/operations/replicas.md') as [Block, Block];
  const first = await installHub('web-1');
  const database = `database: ${postgres.url}\ndatabase_password_file: ${postgres.passwordFile}\n`;
  first.configure(database);
  await first.follow([migrate]);
  await first.expectOnline('web-1');

  const second = await createMachine();
  second.configure(database);
  copyFileSync(first.kekFile, second.kekFile);
  await second.follow([addReplica]);
  expect(await second.sh('rollcall host list')).toContain('web-1');
  await second.join('web-2');
  expect(await first.sh('rollcall host list')).toContain('web-2');
});

function blocksOf(page: string): readonly Block[] {
  return readBlocks(readFileSync(join(root, page), 'utf8'));
}

function toBlock(script: string): Block {
  return readBlocks(`\`\`\`sh\n${script}\n\`\`\``)[0] as Block;
}

async function installHub(...hosts: readonly string[]) {
  const machine = await createMachine();
  await machine.sh(START_HUB);
  for (const host of hosts) await machine.join(host);
  return machine;
}

/** A machine with the package installed. */
async function createMachine() {
  const world = await createDocumentWorld();
  onTestFinished(() => world.close());
  for (const path of ['etc/rollcall', 'var/lib']) mkdirSync(join(world.dir, path), { recursive: true });

  const run = async (block: Block): Promise<string> => {
    let printed = '';
    for (const step of block.steps) {
      const command = step.command
        .trim()
        .replaceAll(SYSTEM_PATH, '/srv/rollcall$&')
        .replace(
          /^systemctl (?:start|enable --now) rollcall-hub$/,
          `rollcall hub start --config etc/rollcall/hub.yaml --dir ${DATA}`,
        );
      const action =
        command === 'systemctl stop rollcall-hub' ? { steps: [], stops: [DATA] } : { steps: [{ ...step, command }] };
      printed += `${await world.run({ ...block, ...action })}\n`;
    }
    return printed.replaceAll('/srv/rollcall', '').trim();
  };
  const sh = (script: string) => run(toBlock(script));
  /** For polling, which would otherwise start a process each time. */
  const get = async <T>(path: string): Promise<T> => {
    const socket = join(world.dir, DATA, 'operator.sock');
    const answer = await exchange({ socket }, { method: 'GET', path }, createRecorder());
    expect(answer.status, path).toBe(200);
    return answer.json<T>();
  };

  await sh(`
    export ROLLCALL_HUB=unix:/var/lib/rollcall/operator.sock
    printf '%s\\n' 'dir: /var/lib/rollcall' 'kek_file: /etc/rollcall/kek' 'listen: 127.0.0.1:7443' > /etc/rollcall/hub.yaml
    printf '%s\\n' 'heartbeat: 300ms' 'quiet_window: 2s' >> /etc/rollcall/hub.yaml`);

  return {
    kekFile: join(world.dir, 'etc/rollcall/kek'),
    sh,
    get,
    stop: (state: string) => world.run({ ...toBlock('true'), stops: [state] }),
    configure: (lines: string) => appendFileSync(join(world.dir, 'etc/rollcall/hub.yaml'), lines),
    follow: async (blocks: readonly Block[]) => {
      for (const block of blocks) {
        const printed = await run(block);
        if (block.printed !== undefined) comparePrinted(block.printed, printed, block.steps[0]?.line ?? 0);
      }
    },
    join: (host: string) =>
      sh(`rollcall host add ${host} > ./${host}.token\nrollcall agent start --state ./${host} --join ./${host}.token`),
    /** Waits for a new heartbeat of each host. */
    expectOnline: async (...hosts: readonly string[]) => {
      const since = Date.now();
      for (const host of hosts) {
        const lastSeen = async () => (await get<ShowHostAnswer>(`/v1/hosts/${host}`)).host.lastSeenAt;
        await waitUntil(`${host} is online`, async () => Date.parse((await lastSeen()) ?? '') > since, {
          withinMs: 90_000,
        });
      }
    },
  };
}
