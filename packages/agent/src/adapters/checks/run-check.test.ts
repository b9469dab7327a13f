/** Runs checks with the real shell. The end-to-end tests cover the temporary units of a host with systemd. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { encodeCredential } from '@rollcall/core/issuers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createWrongValue } from '../../checks/check-values.ts';
import { runCheck } from './run-check.ts';

const VALUE = `it's "a" $(exit 9) \`value\`; \\n`;

/** Resolves to what the command has written to its standard output. */
async function outputOf(command: string, value = VALUE): Promise<string> {
  const directory = mkdtempSync(`${tmpdir()}/rollcall-output-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const outcome = await runCheck({ command: `{ ${command}; } > '${directory}/output'` }, value, 'rollcall-probe/1');
  expect(outcome).toMatchObject({ kind: 'exited', status: 0 });
  return readFileSync(`${directory}/output`, 'utf8');
}

// Skipped where systemd runs: a check would start a unit on the machine of the test.
describe.skipIf(existsSync('/run/systemd/system'))('a check without systemd', () => {
  it.each(['printf %s "$SECRET"', 'cat "$SECRET_FILE"'])('gets the exact value for %s', async (command) => {
    expect(await outputOf(command)).toBe(VALUE);
  });

  it('gets the user and the password of a login, and a wrong password for the same user', async () => {
    const login = encodeCredential({ user: 'worker', password: 'the-password-of-worker' });
    const show = (value: string) => outputOf('echo "$SECRET_USER $SECRET $(cat "$SECRET_FILE")"', value);
    expect(await show(login)).toBe('worker the-password-of-worker the-password-of-worker\n');
    expect(await show(createWrongValue(login, randomBytes))).toMatch(/^worker (?!the-password-of-worker )(\S+) \1\n$/);
  });

  it('does not have the value in the arguments of its shell', async () => {
    const args = await outputOf('cat /proc/$$/cmdline');
    expect(args).toContain('rollcall-check-');
    expect(args).not.toContain('value');
  });

  it('has a private file, which is removed afterwards', async () => {
    const [mode, path = ''] = (await outputOf('stat --printf "%a %n" "$SECRET_FILE"')).split(' ');
    expect([mode, existsSync(dirname(path))]).toEqual(['400', false]);
  });

  it('marks the requests of curl as those of a probe', async () => {
    expect(await outputOf('cat "$CURL_HOME/.curlrc"')).toBe('user-agent = "rollcall-probe/1"\n');
  });

  it('reports the exit status, and nothing that the command prints', async () => {
    const outcome = await runCheck({ command: 'echo "$SECRET"; echo "$SECRET" >&2; exit 22' }, VALUE, '');
    expect(outcome).toEqual({ kind: 'exited', status: 22 });
  });
});
