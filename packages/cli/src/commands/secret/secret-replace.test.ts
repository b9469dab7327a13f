import { expect, it } from 'vitest';
import { secret } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const VALUE = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc';
const unused = { name: 'it', versions: secret.versions.slice(0, 1), usedBy: ['all'], dependents: [] };
const program = {
  secret: 'it',
  kind: 'program',
  name: 'app',
  host: 'web-1',
  pool: null,
  health: 'unknown',
  problem: null,
};

async function replace(row: object, stdin = VALUE, flags = ['--yes']): Promise<[number, string[]]> {
  const answers = { showSecret: row, changeParticipants: secret, deleteSecret: { name: 'it' }, createSecret: secret };
  const words = ['secret', 'import', 'it', '--file', '-', '--replace', ...flags];
  const { exit, asked } = await transcript(words, { stdin, answers: answers as Answers });
  return [exit, asked.map(({ route }) => route).filter((route) => route !== 'showSecret')];
}

it('replaces an import on which nothing depends', async () => {
  expect(await replace(unused)).toEqual([0, ['changeParticipants', 'deleteSecret', 'createSecret']]);
});

it.each<[string, Parameters<typeof replace>]>([
  ['a program depends on the value', [{ ...unused, dependents: [program] }]],
  ['the hub lists no dependents', [{ ...unused, dependents: undefined }]],
  ['the secret has been rotated', [{ ...unused, versions: [...unused.versions, ...unused.versions] }]],
  ['the new value is too short', [unused, 'short']],
  ['a script does not confirm', [unused, VALUE, []]],
])('changes nothing if %s', async (_reason, given) => {
  const [exit, changes] = await replace(...given);
  expect([exit > 0, changes]).toEqual([true, []]);
});
