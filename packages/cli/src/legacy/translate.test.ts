import { expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';
import type { Io } from '../ports.ts';
import { createProgram } from '../program.ts';
import { translateArguments, withOldVariables } from './translate.ts';

const program = await createProgram({ version: '0' } as Io, async () => undefined);
const translate = (line: string) => translateArguments(program, line.split(' ')).join(' ');

it.each([
  [
    '--token-file rung rung refuse fleet-token --leave derived fleet-token',
    '--operator-token-file rung auth-method deny shared-token --exclude derived fleet-token',
  ],
  ['rotation watch --until=proving', 'rotation watch --until=observe'],
  ['agent start --life=2 --enrol a=b', 'agent start --incarnation=2 --join a=b'],
  ['rotation --json start --auto to_narrowing rung:fleet-token', 'disable shared-token --json --auto to_disable'],
  ['rotation start fleet --auto --leave web', 'rotation start fleet --auto --exclude web'],
  ['host add --reach=pull web', 'host add web'],
  ['help agent reset-wrap-key', 'help agent reset-host-key'],
])('translates %s', (old, current) => {
  expect(translate(old)).toBe(current);
});

it.each([
  'secret create hold',
  'rotation pause rolling --reason --leave',
  'rotation pause --reason widening',
  'rotation accept fleet code',
  'host list --leave',
  'host add -- --token-life',
  'auth-method deny host-token',
])('leaves %s alone', (line) => {
  expect(translate(line)).toBe(line);
});

it.each([
  'host add web --reach sideways',
  'rung refuse host-token',
  'rung refuse derived',
  'rotation start rung:host-token',
  'demo',
])('refuses %s', (line) => {
  expect(() => translate(line)).toThrow(expect.objectContaining({ code: 'usage' }));
});

it('reads an old variable unless its successor is set', () => {
  const env: Io['env'] = { ROLLCALL_TOKEN_FILE: 'old', ROLLCALL_BEAT: '1s', ROLLCALL_HEARTBEAT: '2s' };
  expect(withOldVariables({ env } as Io).env).toMatchObject({
    ROLLCALL_OPERATOR_TOKEN_FILE: 'old',
    ROLLCALL_HEARTBEAT: '2s',
  });
});

it('offers only current names', async () => {
  const { stdout } = await transcript(['completion', 'bash']);
  expect(stdout).toContain('rejoin');
  expect(stdout).not.toMatch(/reenrol|--leave(?!-on-stop)|widening/);
});
