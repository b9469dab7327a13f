import { expect, it } from 'vitest';
import { leaked } from '../../fixtures/answers.fixture.ts';
import type { Asked } from '../../fixtures/fake-operator.fixture.ts';
import { type Transcript, transcript } from '../../fixtures/transcript.fixture.ts';

const verifier = { name: 'x', url: 'https://eve.example/', header: 'X-Node-Token' };

it.each([
  { what: 'stops if the operator declines', verifiers: [verifier], terminal: ['n'], starts: false },
  { what: 'stops without a terminal', verifiers: [verifier], starts: false },
  { what: 'starts if the operator agrees', verifiers: [verifier], terminal: ['y'], starts: true },
  { what: 'starts with --yes', verifiers: [verifier], flags: ['--yes'], starts: true },
  { what: 'does not ask if there are none', verifiers: [], starts: true },
])('rotation start after a leak lists the verifier URLs, and $what', async (row) => {
  const { verifiers, terminal, flags = [], starts } = row;
  const words = ['rotation', 'start', 'fleet', '--reason', 'leak', '--deadline', '1h', ...flags];
  const answers = { listVerifiers: { verifiers }, startRotation: leaked };
  const { exit, asked, stderr } = await transcript(words, { answers, ...(terminal && { terminal }) });
  expect([exit === 0, asked.some(({ path }) => path === '/v1/rotations')]).toEqual([starts, starts]);
  expect(stderr.includes(verifier.url)).toBe(verifiers.length > 0);
});

const SEVERAL = ['rotation', 'start', 'db', 'api', 'key', '--json'];
const shown = { name: 'any', versions: [] };
const started = ({ asked }: Transcript) =>
  asked.flatMap(({ route, body }) => (route === 'startRotation' ? [body] : []));

it('rotation start accepts several names, and continues after a refusal', async () => {
  const running = { refusal: { status: 409, code: 'rotation_running' } };
  const startRotation = ({ body }: Asked) => ((body as { secret: string }).secret === 'api' ? running : leaked);
  const answers = { showSecret: shown, startRotation };
  const run = await transcript([...SEVERAL, '--auto', 'all'], { answers });
  expect(started(run)).toEqual(['db', 'api', 'key'].map((secret) => ({ secret, auto: 'all' })));
  expect(run).toMatchObject({
    exit: 3,
    json: {
      secrets: [
        { secret: 'db', rotation: {} },
        { secret: 'api', error: { code: 'rotation_running' } },
        { secret: 'key' },
      ],
    },
  });
});

it('rotation start starts no rotation if a name is unknown, or if several secrets share one value file', async () => {
  const showSecret = ({ path }: Asked) =>
    path.endsWith('key') ? { refusal: { status: 404, code: 'secret_unknown' } } : shown;
  const unknown = await transcript(SEVERAL, { answers: { showSecret } });
  const valued = await transcript([...SEVERAL, '--value-file', '-']);
  expect([unknown.json, valued.json]).toMatchObject([
    { error: { code: 'secret_unknown' } },
    { error: { code: 'usage' } },
  ]);
  expect([unknown, valued].flatMap(started)).toEqual([]);
});

it('a command without a prompt accepts --yes too', async () => {
  const run = await transcript(['rotation', 'pause', 'api', '--reason', 'x', '--yes'], {
    answers: { pauseRotation: leaked },
  });
  expect(run).toMatchObject({ exit: 0, asked: [{ body: { reason: 'x' } }] });
});
