import { expect, it } from 'vitest';
import { host, secret } from '../fixtures/answers.fixture.ts';
import type { Answers } from '../fixtures/fake-operator.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';

const ids = ['db-1', 'web-1', 'web-10', 'web-2', 'worker'];
const answers: Answers = {
  listSecrets: { secrets: [secret] },
  // One host per page.
  listHosts: ({ path }) => {
    const id = ids.find((each) => each > (path.split('after=')[1] ?? ''));
    return id === undefined ? { hosts: [] } : { hosts: [{ ...host, id }], next: id };
  },
};
const complete = (line: string, given = answers) =>
  transcript(['completion', 'bash', '--json', '--names', `rollcall ${line}`], { answers: given });

it.each([
  ['host show ', ids],
  ['host show web-1', ['web-1', 'web-10']],
  ['--json host evict --ban d', ['db-1']],
  ['host rejoin --ttl 1h d', ['db-1']],
  ['secret assign ', ['master']],
  ['secret assign api web-1 d', ['db-1']],
  ['rotation status m', ['master']],
  ['rotation start master --exclude web-1 d', ['db-1']],
  ['auth-method deny shared-token --host=d', ['db-1']],
  ['host show web-1 ', []],
  ['host add ', []],
  ['host rejoin --ttl ', []],
])('completes %j with %j', async (line, names) => {
  expect((await complete(line)).json).toEqual({ names });
});

it('skips the pages before and after the prefix', async () => {
  expect((await complete('host show web-1')).asked).toHaveLength(3);
});

it('asks the hub that the command line names', async () => {
  const { json } = await complete('--hub unix:/none host show ');
  expect(json).toMatchObject({ error: { details: { socket: '/none' } } });
});

it('drops names that contain shell syntax', async () => {
  const raw = JSON.stringify({ secrets: ['$(id)', '*', 'a b', '--yes', 'api'].map((name) => ({ name })) });
  expect((await complete('secret show ', { listSecrets: { raw } })).json).toEqual({ names: ['api'] });
});
