/**
 * The scenario `keys` with data on each host, managed files and a key without a declared use. All data must stay readable
 * through the commands of `commands.ts`.
 */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { createSecret, type Hub } from '@rollcall/hub/parts';
import { addNew, operator } from '../acts/operator.ts';
import { createDice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import type { ManagedFile } from '../restarts/managed-files.ts';
import { settle, setUp } from '../restarts/scenario.ts';
import type { Site } from '../restarts/site.ts';
import { type RunResult, runIn } from '../run.ts';
import { readBackup, SPARE, startCommands } from './commands.ts';
import { createKeySite, rotateWithFaults } from './scenario.ts';
import { ENCRYPTS, firstKeysOf, formatFile, imported, LIFETIME_MS, LIKELY, SIGNS } from './secrets.ts';

const FAULTY_MS = 300_000;

export function runKeyCommands(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const dice = createDice(`${seed} key commands`);
  // By the seed's number, so that any three seeds in a row have each variant.
  const variant = (['local', 'given up', 'shared'] as const)[Number(seed) % 3];
  const { site, writings } = createKeySite(dice, initialHub, variant !== 'shared');
  const { world, hosts } = site;
  world.coverage.note(`data is ${writings.isLocal ? 'on each host' : 'shared'}`);
  world.tokens?.kinds.set(SPARE, 'neither');
  for (const { managed } of hosts) managed.push(...[ENCRYPTS, LIKELY].map(createFile));
  return runIn(world, seed, async () => {
    await setUp(site, (hub, name) => (name === SIGNS ? createSigningKey : importEncryptionKeys)(site, hub));
    startCommands(site, writings, variant === 'given up');
    await rotateWithFaults(site, writings, FAULTY_MS);
    await settle(site);
    await readBackup(site, writings);
  });
}

function createFile(secret: string): ManagedFile {
  const config = {
    name: `file-${secret}`,
    secret,
    path: `/etc/${secret}.env`,
    mode: 0o400,
    variable: 'APP_KEY',
    inPlace: true,
  } as const;
  return { config, text: formatFile(firstKeysOf(secret)) };
}

async function createSigningKey({ hosts }: Site, hub: Hub): Promise<void> {
  const use = { use: 'signs', lifetime: `${LIFETIME_MS / 1_000}s`, list: 'comma' } as const;
  await createSecret(hub, { name: SIGNS, usedBy: hosts.map(({ name }) => name), ...use }, operator);
}

async function importEncryptionKeys({ world, hosts }: Site, hub: Hub): Promise<void> {
  await addNew(world, hub, SPARE);
  const usedBy = [...hosts.map(({ name }) => name), SPARE];
  for (const [name, text] of Object.entries(imported)) {
    const use = name === ENCRYPTS && ({ use: 'encrypts', list: 'comma' } as const);
    await createSecret(hub, { name, usedBy, value: encodeBase64url(utf8(text)), ...use }, operator);
  }
}
