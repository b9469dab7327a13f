import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { scratchDirectory } from '../../../../../tests/contracts/scratch.ts';
import { storeContract } from '../../../../../tests/contracts/store.ts';
import { runCommand } from '../../adapters/run-command.ts';
import { command } from './provider.ts';

const environment = { DIR: scratchDirectory() };
const FILE = '"$DIR/$ROLLCALL_TOKEN_FILE_NAME"';
const open = (tokenFile: string, read = `[ ! -e ${FILE} ] || cat ${FILE}`, write = `cat >${FILE}`) =>
  command.open(
    { write: ['/bin/sh', '-c', write], read: ['/bin/sh', '-c', read] },
    { environment, writer: { tokenFile, run: runCommand } },
  );

storeContract(command, { open, openFailing: () => open('any', 'exit 1', 'cat; exit 1') });

it.each([
  ['echo secret; exit 3', 'store_read_command exited with status 3'],
  ['head -c 300000 /dev/zero', 'store_read_command printed more than 262144 bytes'],
])('reports the read command `%s` without its output', async (script, message) => {
  await expect((await open('any', script)).read(new AbortController().signal)).rejects.toMatchObject({ message });
});

it('finds a write command that could not start', async () => {
  const program = `${environment.DIR}/program`;
  const store = await command.open(
    { write: [program] },
    { environment, writer: { tokenFile: 'any', run: runCommand } },
  );
  const check = () => store.checkAccess?.({ isEmpty: true, retiresVersions: false }, new AbortController().signal);
  await expect(check()).rejects.toThrow('store_command cannot start: ENOENT');
  writeFileSync(program, '', { mode: 0o600 });
  expect(await check()).toEqual([{ permission: `execute on ${program}`, result: 'denied' }]);
});
