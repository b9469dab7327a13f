import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const KEY = 'key-current-0123456789-0123456789';
const SCRIPT = `cd "$0"; IFS='"' read -r _ _ _ action _ _ _ _ _ _ _ key _; : >called; is=false
  case $action in
    "$1") echo '{"error":"no access to '$key'"}'; exit;;
    create|enable) : >key-new;;
    disable|destroy) rm -f $key;;
  esac
  [ -e $key ] && is=true; echo '{"credential":"key-new","uses":null,"accepted":'$is}`;

it('asks first, needs no hub, cleans up, and prints no credential', async () => {
  const dir = mkdtempSync(`${tmpdir()}/rc-`);
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(`${dir}/${KEY}`, '');
  const run = (flags: string[], failing = 'none') =>
    transcript(['agent', 'test-issuer', 'mail', '--file', '-', ...flags, '--', '/bin/sh', '-c', SCRIPT, dir, failing], {
      stdin: KEY,
    });
  expect(await run([])).toMatchObject({ exit: 2, stderr: expect.stringContaining('creates a real credential') });
  expect(existsSync(`${dir}/called`)).toBe(false);
  expect(await run(['--yes'])).toMatchObject({ exit: 0, asked: [] });
  const { exit, stdout, stderr } = await run(['--yes'], 'enable');
  expect([exit, stdout]).toEqual([1, expect.stringMatching(/FAILED +enable.*\s+no access to \[redacted\]/)]);
  expect(stdout + stderr).not.toContain('key-');
  expect(readdirSync(dir).sort()).toEqual(['called', KEY]);
});
