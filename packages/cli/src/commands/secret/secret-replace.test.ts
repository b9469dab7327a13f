import type { ErrorCode } from '@rollcall/core/errors';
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

/** The hub answers the imports with these errors, and then accepts the import. */
async function replace(row: object, refusals: ErrorCode[] = [], flags = ['--yes']): Promise<[number, string[]]> {
  const createSecret = () => {
    const code = refusals.shift();
    return code === undefined ? secret : { refusal: { status: 409, code } };
  };
  const answers = { showSecret: row, changeParticipants: secret, createSecret };
  const words = ['secret', 'import', 'it', '--file', '-', '--replace', ...flags];
  const { exit, asked } = await transcript(words, { stdin: VALUE, answers: answers as Answers });
  const changes = asked.filter(({ route }) => route !== 'showSecret' && route !== 'previewChange');
  return [
    exit,
    changes.map(({ body }) =>
      Object.keys(body as object)
        .filter((key) => /add|remove|replace/.test(key))
        .join(),
    ),
  ];
}

it('unassigns the hosts only after the hub has validated the new value', async () => {
  expect(await replace(unused, ['secret_received'])).toEqual([0, ['replace', 'remove', 'replace']]);
  expect(await replace(unused, ['weak_secret'])).toEqual([2, ['replace']]);
});

it('assigns the hosts again if the hub refuses the replacement later', async () => {
  const [exit, changes] = await replace(unused, ['secret_received', 'secret_value_known']);
  expect([exit > 0, changes]).toEqual([true, ['replace', 'remove', 'replace', 'add']]);
});

it.each<[string, Parameters<typeof replace>]>([
  ['a program depends on the value', [{ ...unused, dependents: [program] }]],
  ['the hub lists no dependents', [{ ...unused, dependents: undefined }]],
  ['the secret has been rotated', [{ ...unused, versions: [...unused.versions, ...unused.versions] }]],
  ['a script does not confirm', [unused, [], []]],
])('changes nothing if %s', async (_reason, given) => {
  const [exit, changes] = await replace(...given);
  expect([exit > 0, changes]).toEqual([true, []]);
});
