/** Runs set commands with the real shell. The end-to-end tests cover the temporary units of a host with systemd. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { encodeCredential } from '@rollcall/core/issuers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { hasSetCommandExited, runSetCommand } from './run-set-command.ts';

function prepare(): { readonly id: string; readonly path: string } {
  const directory = mkdtempSync(`${tmpdir()}/rollcall-output-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return { id: randomBytes(12).toString('hex'), path: `${directory}/file` };
}

// Skipped where systemd runs: a command would start a unit on the machine of the test.
describe.skipIf(existsSync('/run/systemd/system'))('a set command without systemd', () => {
  it('gets the user and both passwords of a login, and reports its exit status', async () => {
    const { id, path } = prepare();
    const [oldValue = '', value = ''] = ['the "old" one', 'the $new one'].map((password) =>
      encodeCredential({ user: 'worker', password }),
    );
    const words = '$SECRET_USER|$SECRET|$(cat "$SECRET_FILE")|$OLD_SECRET|$(cat "$OLD_SECRET_FILE")';
    const command = `echo "${words}" > '${path}'; false`;
    expect(await runSetCommand({ id, command, unit: undefined, value, oldValue })).toEqual({
      kind: 'exited',
      status: 1,
    });
    expect(readFileSync(path, 'utf8')).toBe('worker|the $new one|the $new one|the "old" one|the "old" one\n');
  });

  it('counts as running until its last program has exited', async () => {
    const { id, path } = prepare();
    const command = `timeout 20 sh -c 'touch "$0.started"; until test -e "$0"; do sleep 0.05; done' '${path}'`;
    const running = runSetCommand({ id, command, unit: undefined, value: 'new', oldValue: 'old' });
    await expect.poll(() => existsSync(`${path}.started`), { timeout: 10_000 }).toBe(true);
    expect(await hasSetCommandExited(id)).toBe(false);
    writeFileSync(path, '');
    await running;
    expect(await hasSetCommandExited(id)).toBe(true);
  });
});
