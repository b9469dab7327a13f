/** Tests the doctor's findings about token files while the agent is stopped. */
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemFiles } from '../adapters/system/system-files.ts';
import { examineAgent } from '../control/main.ts';
import { durableState } from '../fleet.fixture.ts';
import { encodeDurableState } from '../state/durable-state.ts';
import { prepareDirectory } from '../state/load.ts';
import { createPersist } from '../state/persist.ts';

let place: string;

beforeEach(async () => {
  place = mkdtempSync(join(tmpdir(), 'rollcall-doctor-'));
  mkdirSync(join(place, 'etc'), { mode: 0o755 });
  const directory = join(place, 'state');
  await prepareDirectory({ files: systemFiles, directory, uid: process.getuid?.() ?? 0 });
  await createPersist(systemFiles, directory, undefined)(encodeDurableState(durableState({ hubs: [] })));
});
afterEach(() => rmSync(place, { recursive: true }));

async function codes(path = join(place, 'etc', 'web')): Promise<string[]> {
  const { findings } = await examineAgent({ stateDir: join(place, 'state'), tokenFiles: [{ name: 'web', path }] });
  for (const { remedy, about } of findings) expect([remedy.length > 0, about]).toEqual([true, path]);
  return findings.map(({ code }) => code);
}

describe('a token file of a stopped agent', () => {
  it('has no findings before or after it is written', async () => {
    expect(await codes()).toEqual([]);
    symlinkSync('.web.rollcall-0123456789abcdef', join(place, 'etc', 'web'));
    expect(await codes()).toEqual([]);
  });

  it('is reported if another file occupies its path', async () => {
    writeFileSync(join(place, 'etc', 'web'), 'mine');
    expect(await codes()).toEqual(['token_file_in_the_way']);
    expect(readdirSync(join(place, 'etc'))).toEqual(['web']);
  });

  it('is reported if its directory is missing', async () => {
    expect(await codes(join(place, 'none', 'web'))).toEqual(['token_file_parent_missing']);
  });

  it('is reported if other users can modify its directory', async () => {
    chmodSync(join(place, 'etc'), 0o777);
    expect(await codes()).toEqual(['token_file_parent_unsafe']);
    chmodSync(join(place, 'etc'), 0o755);
    expect(await codes()).toEqual([]);
  });

  it('is reported if other users can modify an ancestor directory, with the fix for that directory', async () => {
    const path = join(place, 'etc', 'app', 'web');
    mkdirSync(join(place, 'etc', 'app'), { mode: 0o755 });
    expect(await codes(path)).toEqual([]);
    chmodSync(join(place, 'etc'), 0o775);
    const { findings } = await examineAgent({ stateDir: join(place, 'state'), tokenFiles: [{ name: 'web', path }] });
    expect(findings).toMatchObject([{ code: 'token_file_parent_unsafe', remedy: `chmod go-w ${join(place, 'etc')}` }]);
    expect(findings[0]?.text).toContain(join(place, 'etc'));
  });
});
