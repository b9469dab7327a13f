import { expect, it } from 'vitest';
import { issuerContract, openIssuer } from '../../../../../tests/contracts/issuer.ts';
import { scratchServer } from '../../../../../tests/contracts/scratch.ts';

const KEY = 'key-abcdefghijklmnopqrstuvwxyz';
const vendor = await scratchServer(({ url = '', headers }, response) => {
  response.writeHead(Number(url.slice(1)) || (headers.authorization === `Bearer ${KEY}` ? 200 : 401)).end();
});

it.each([
  ['/', []],
  ['/200', ['a wrong secret is accepted']],
  ['/503', ['test_url returned HTTP status 503']],
])('with %s fails for %j', async (path, causes) => {
  const cases = await issuerContract(() => openIssuer({ testUrl: vendor + path }), KEY);
  expect(cases.flatMap(({ cause }) => cause ?? [])).toEqual(causes);
});
