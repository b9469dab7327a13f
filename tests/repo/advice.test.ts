/** Each piece of advice that `secret scan`, `service` and `rotation status` print has an entry in one ledger. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hosts } from './advice/hosts.ts';
import type { Entry } from './advice/ledger.ts';
import { rotations } from './advice/rotations.ts';
import { root } from './source-tree.ts';

/** These end `rollcall run`, `rollcall agent relay` or `rollcall agent probe`, and appear in no report. */
const OF_OTHER_COMMANDS: ReadonlySet<string> = new Set([
  'listener_not_configured',
  'relay_listen_failed',
  'relay_tokens_unusable',
  'run_backend_taken',
  'run_install_failed',
  'run_listen_failed',
  'run_mount_unusable',
  'run_not_granted',
  'run_port_unguarded',
  'run_program_unusable',
  'run_secret_missing',
  'run_secret_withdrawn',
  'run_template_unusable',
  'run_tls_unusable',
  'run_unsupported',
]);

const codes = [
  ...keysOf('wording/explanations.ts', 'blockerAdvice'),
  ...keysOf('wording/explanations.ts', 'serviceAdvice').map((code) => `service:${code}`),
  ...keysOf('wording/unverified.ts', 'unverifiedAdvice'),
  ...keysOf('error-rows/services.ts', 'serviceRows'),
  ...keysOf('error-rows/stores.ts', 'storeRows'),
  ...keysOf('error-rows/kubernetes.ts', 'kubernetesRows'),
  ...keysOf('error-rows/run.ts', 'runRows'),
  ...keysOf('error-rows/agent.ts', 'agentRows').filter((code) => /^(?:token_file|probe)_/.test(code)),
].filter((code) => !OF_OTHER_COMMANDS.has(code));
const listed = [hosts, rotations].flatMap((ledger) => Object.entries(ledger));

it('lists each code once', () => {
  // Advice without a code has a key that starts with `output:`.
  const keys = listed.map(([key]) => key).filter((key) => !key.startsWith('output:'));
  expect(keys.toSorted()).toEqual(codes.toSorted());
});

it('names a test that exists, or gives a reason', () => {
  expect(listed.filter(([, entries]) => !isValid([entries].flat()))).toEqual([]);
});

const own = { file: 'tests/repo/advice.test.ts', title: 'lists each code once', traffic: false };

it.each<[string, Entry[]]>([
  ['a missing file', [{ ...own, file: 'tests/repo/missing.test.ts' }]],
  ['a part of a title', [own, { ...own, title: 'lists each code' }]],
  ['an empty reason', [{ unfollowed: '' }]],
  ['an empty list', []],
])('refuses %s', (_what, entries) => {
  expect([isValid([own]), isValid(entries)]).toEqual([true, false]);
});

function isValid(entries: readonly Entry[]): boolean {
  return (
    entries.length > 0 &&
    entries.every((entry) => ('file' in entry ? hasTest(entry) : !Object.values(entry).includes('')))
  );
}

function hasTest({ file, title }: { readonly file: string; readonly title: string }): boolean {
  if (!file.endsWith('.test.ts') || !existsSync(join(root, file))) return false;
  const calls = readFileSync(join(root, file), 'utf8').matchAll(/(?:\bit|\btest|\))\(\s*(['"`])(.+?)\1,/g);
  return [...calls].some(([, , found]) => found === title);
}

/** Reads the source, because the package does not export most of these tables. */
function keysOf(file: string, table: string): string[] {
  const source = readFileSync(join(root, 'packages/core/src', file), 'utf8');
  const body = new RegExp(`^export const ${table}\\b.*?^}`, 'ms').exec(source)?.[0] ?? '';
  return body.match(/(?<=^ {2})\w+(?=:)/gm) ?? [];
}
