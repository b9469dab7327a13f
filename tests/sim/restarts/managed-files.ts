/** The user's files on a host, in memory. The agent's real destination edits them, and no wrapper reads them. */
import { createManagedDestination, type OpenFile, type TokenFilePorts } from '@rollcall/agent/internal/simulator';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { World } from '../world.ts';

type Destination = ReturnType<typeof createManagedDestination>;

export interface ManagedFile {
  readonly config: TokenFileConfig;
  text: string;
}

/** The agent looks every second for edits by other tools. Here, only a failed write needs another look. */
const CHECK_MS = 30_000;

export function withManagedFiles(
  world: World,
  ports: TokenFilePorts,
  files: readonly ManagedFile[],
  others: Destination,
): Destination {
  if (files.length === 0) return others;
  const byPath = new Map(
    files.map((file) => [
      file.config.path,
      createManagedDestination(
        { ...ports, claimsOf: () => [], withFile: (_path, use) => use(open(world, file)) },
        file.config.name,
      ),
    ]),
  );
  return {
    ...others,
    async put(config, holding) {
      const destination = byPath.get(config.path);
      if (destination === undefined) return others.put(config, holding);
      await destination.refresh();
      const stored = await destination.put(config, holding);
      return stored === 'later' ? stored : { ...stored, checkInMs: CHECK_MS };
    },
  };
}

function open(world: World, file: ManagedFile): OpenFile {
  const { scheduler, dice, coverage } = world;
  return {
    content: Buffer.from(file.text),
    uid: 0,
    assertReplaceable: async () => undefined,
    async replace(content) {
      await scheduler.park('writes a managed file', dice.below(2_000));
      const fails = !world.faultsStopped && dice.chance(0.15);
      coverage.note(`a managed file was ${fails ? 'not ' : ''}replaced`);
      if (fails) throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' });
      file.text = Buffer.from(content).toString();
      await scheduler.park('syncs a managed file');
      return true;
    },
  };
}
