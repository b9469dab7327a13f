import { expect, it } from 'vitest';
import { secret } from '../fixtures/answers.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';

const VALUE = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc1Fs5Gj0A';
const FILE = ['api', '--file', '-'];
const ENV = ['api', '--env-file', '-', '--variable', 'API_TOKEN'];

async function run(words: readonly string[], stdin: string) {
  const result = await transcript(['secret', 'import', ...words], { answers: { createSecret: secret }, stdin });
  const body = result.asked[0]?.body as { value: string; usedBy: string[] } | undefined;
  const output = `${result.stdout}${result.stderr}`.replaceAll(/\s+/g, ' ');
  expect(output).not.toMatch(/Qm7x|Gj0A|XKCQ/);
  return { exit: result.exit, output, body, value: body && Buffer.from(body.value, 'base64url').toString() };
}

it.each([
  [FILE, `${VALUE}\r\n`, VALUE, '32 characters'],
  [FILE, VALUE.repeat(128), VALUE.repeat(128), '4096 characters'],
  [FILE, `Qm7x=${VALUE}`, `Qm7x=${VALUE}`, 'before = is part'],
  [ENV, `API_TOKEN="${VALUE}"`, VALUE, 'docker run'],
  [ENV, `API_TOKEN=${VALUE}\n. /etc/local.env`, VALUE, 'line 2 includes'],
  [['master', '--file', '-'], `${VALUE}\0\v`, `${VALUE}\0`, 'first 33 of its 34 bytes'],
])('imports, and says what it read: %#', async (words, text, value, said) => {
  expect(await run(words, text)).toMatchObject({ exit: 0, value, output: expect.stringContaining(said) });
});

it.each([
  [FILE, `"${VALUE}"`, 'quotes'],
  [FILE, `{"token":"${VALUE}"}`, 'JSON'],
  [FILE, `XKCQ=${VALUE}`, 'environment file'],
  [FILE, `api_token=${VALUE}`, 'environment file'],
  [['master', '--file', '-'], `# the key\n${VALUE}`, 'comment'],
])('imports a wrapped value only with --literal: %#', async (words, text, cause) => {
  expect(await run(words, text)).toMatchObject({ exit: 2, value: undefined, output: expect.stringContaining(cause) });
  expect(await run([...words, '--literal'], text)).toMatchObject({ exit: 0, value: text });
});

it.each([
  [FILE, `${VALUE} ${VALUE}`, 'a space'],
  [FILE, `Bearer ${VALUE}`, 'HTTP header'],
  [FILE, `${VALUE.repeat(128)}x`, 'limit is 4096'],
  [FILE, '\n'.repeat(65_000), 'empty'],
  [ENV, `API_TOKEN=old\nAPI_TOKEN = ${VALUE}`, 'line 2 is ambiguous'],
  [ENV, `PORT=80\n${VALUE}=`, 'has PORT'],
  [['api', '--env-file', '-', '--variable', VALUE], 'PORT=80', 'no variable'],
])('names the cause of a refusal, and no part of the secret: %#', async (words, text, cause) => {
  expect(await run(words, text)).toMatchObject({ exit: 2, value: undefined, output: expect.stringContaining(cause) });
});

it('takes hosts with commas or spaces between them', async () => {
  expect((await run([...FILE, '--used-by', 'a,b,', 'caller:c'], VALUE)).body?.usedBy).toEqual(['a', 'b', 'caller:c']);
  expect((await run([...FILE, '--used-by', ''], VALUE)).exit).toBe(2);
  const { asked } = await transcript(['secret', 'assign', 'api', 'a, b'], { answers: { changeParticipants: secret } });
  expect(asked[0]?.body).toEqual({ add: ['a', 'b'] });
});
