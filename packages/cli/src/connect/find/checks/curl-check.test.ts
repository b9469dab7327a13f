/** Runs the generated commands with the real shell and curl, against a server of the test. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { toCheckCommand } from './curl-check.ts';

const SECRET = 's3cret-%s-$HOME-0123456789';

/** Resolves to the request that arrived, and to whether the command succeeded. `prefix` runs before the command. */
async function send(example: string, { status = 200, prefix = '' } = {}) {
  const directory = mkdtempSync(`${tmpdir()}/rollcall-curl-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(`${directory}/secret`, SECRET);
  const requests: object[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push({ ...request.headers, method: request.method, url: request.url, body });
      return response.writeHead(status).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const command = toCheckCommand(example, () => origin) ?? expect.unreachable();
  const env = { PATH: process.env['PATH'], SECRET_FILE: `${directory}/secret`, CURL_HOME: directory };
  const output = await promisify(execFile)('/bin/sh', ['-c', prefix + command], { cwd: directory, env }).then(
    ({ stdout }) => stdout,
    () => undefined,
  );
  return { requests, output, hasSucceeded: output !== undefined, files: readdirSync(directory) };
}

const EXAMPLES: [string, object][] = [
  [`curl -H 'X-Key: TOKEN' /items`, { method: 'GET', url: '/items', 'x-key': SECRET }],
  [`curl --header "Authorization: Bearer $TOKEN" /items`, { authorization: `Bearer ${SECRET}` }],
  [`curl -H 'X-TOKEN: \${TOKEN}' -H 'Accept: text/csv' /items`, { 'x-token': SECRET, accept: 'text/csv' }],
  ['curl -u admin:TOKEN /items', { authorization: `Basic ${btoa(`admin:${SECRET}`)}` }],
  ['curl -u TOKEN: /items', { authorization: `Basic ${btoa(`${SECRET}:`)}` }],
  [`curl -sSH 'X-Key: TOKEN' --fail-with-body --stderr /dev/null --url /items`, { url: '/items', 'x-key': SECRET }],
  ['curl -b session=TOKEN /items', { cookie: `session=${SECRET}` }],
  [`curl -XPUT -d '{"token":"TOKEN"}' /login`, { method: 'PUT', body: `{"token":"${SECRET}"}` }],
  [`curl -H 'X-Key: TOKEN' '/items?page=1&key=TOKEN'`, { 'x-key': SECRET, url: `/items?page=1&key=${SECRET}` }],
];

it.each(EXAMPLES)('sends the value in place of TOKEN for %s', async (example, request) => {
  expect(await send(example)).toMatchObject({ requests: [request], hasSucceeded: true });
});

it.each(EXAMPLES)('keeps the value out of the arguments of curl for %s', async (example) => {
  const { output } = await send(example, { prefix: 'curl() { echo "$@"; }; ' });
  expect(output).toContain('-K -');
  expect(output).not.toContain('s3cret');
});

it.each([401, 403, 500])('fails if the server answers with status %i', async (status) => {
  expect(await send(`curl -H 'X-Key: TOKEN' /items`, { status })).toMatchObject({
    requests: [{}],
    hasSucceeded: false,
  });
});

it.each(['$(touch made)', '`touch made`', '; touch made #', '"; touch made; "', '100%s %d %', '$SECRET_FILE *'])(
  'sends the text %s unchanged, beside the secret and in another option',
  async (typed) => {
    expect(await send(`curl -H 'X-Key: ${typed} TOKEN' -H 'X-Note: ${typed}' -A '${typed}' /items`)).toMatchObject({
      requests: [{ 'x-key': `${typed} ${SECRET}`, 'x-note': typed, 'user-agent': typed }],
      files: ['secret'],
    });
  },
);

it('sends single quotes and backslashes unchanged', async () => {
  const { requests } = await send(String.raw`curl -H "X-Key: it's a\\n TOKEN" -H "X-Note: it's a\\n" /items`);
  expect(requests).toMatchObject([{ 'x-key': `it's a\\n ${SECRET}`, 'x-note': `it's a\\n` }]);
});

it('skips the verification of the certificate only for the address that Rollcall has added', () => {
  const commandFor = (address: string) =>
    toCheckCommand(`curl -H 'X-Key: TOKEN' ${address}`, (port = 443) => `https://127.0.0.1:${port}`);
  expect(commandFor(':8443/items')).toContain('curl -fsS -k https://127.0.0.1:8443/items -K -');
  expect(commandFor('https://api.example/items')).toContain('curl -fsS https://api.example/items -K -');
});

it.each(['curl /items', `curl -H 'X-TOKEN: abc' /items`, `curl -H 'X-Key: MY_TOKENS' /items`])(
  'returns no command for %s, which has no place for the secret',
  (example) => {
    expect(toCheckCommand(example, () => 'http://127.0.0.1')).toBeUndefined();
  },
);

it.each(['| jq .ok', '&& echo', '/more'])(
  'returns no command if %s follows, because curl would send the secret there',
  (rest) => {
    expect(toCheckCommand(`curl -H 'X-Key: TOKEN' /items ${rest}`, () => 'http://127.0.0.1')).toBeUndefined();
  },
);

it('passes only the first line of a value to curl, so that a value cannot add an option', async () => {
  const prefix = `printf 'first\\noutput = made\\n' > "$SECRET_FILE"; `;
  expect(await send(`curl -H 'X-Key: TOKEN' /items`, { prefix })).toMatchObject({
    requests: [{ 'x-key': 'first' }],
    files: ['secret'],
  });
});
