import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import { type Credential, environmentOf } from '@rollcall/run/internal/credentials';
import { fillTemplate } from '@rollcall/run/internal/templates';
import { expect, it } from 'vitest';
import { assertContent, wantedContent } from '../stores/store-content.ts';
import { assignedDigests, projectAssignment, type TokenFileContent, tokenDigests } from './project-assignment.ts';

const URL = 'postgresql+asyncpg://app:p%40@db/shop';
const LOGIN = 'DB_USER=app\nDB_PASSWORD=p';
const AWS = '{ "AccessKey": { "UserName": "u", "AccessKeyId": "id", "SecretAccessKey": "s" } }';
const config = { variable: 'NODE_TOKEN', sendOnly: true } as TokenFileConfig;

function assigned(text: string): Assignment {
  const accept = [{ version: 1, value: new SecretBytes('token', utf8(parseCredential(text))) }];
  return { secret: 'db', epoch: 1, revision: 1, send: 1, accept, issuedAt: '2026-01-01T00:00:00Z' };
}

const textsOf = (content: TokenFileContent): object =>
  Object.fromEntries([...content].map(([name, bytes]) => [name, decodeUtf8(bytes)]));

it.each([
  [URL, { send: URL, url: URL, pgpass: 'db:5432:shop:app:p@\n' }, { DATABASE_URL: URL, PGPASSWORD: 'p@' }],
  ['CACHE=redis://:p@db', { env: 'CACHE=redis://:p@db\n', password: 'p' }, { CACHE: 'redis://:p@db' }],
  ['S3_KEY=s', { send: 's', env: 'S3_KEY=s\n' }, { S3_KEY: 's' }],
  [LOGIN, { env: `${LOGIN}\n`, user: 'app', password: 'p' }, { DB_USER: 'app', DB_PASSWORD: 'p' }],
  [AWS, { send: AWS }, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 's' }],
  ['{"api-key":"s","ssl":true}', { env: 'API_KEY=s\nSSL=true\n' }, { API_KEY: 's' }],
])('writes %s as it came', (text, files, variables) => {
  const { content } = projectAssignment(assigned(text), config);
  expect(textsOf(content)).toMatchObject(files);
  expect(tokenDigests(content)).toEqual(assignedDigests(assigned(text)));
  const credential = { token: parseCredential(text), agentPath: '/db' } as Credential;
  expect(environmentOf([credential], undefined)).toMatchObject(variables);
});

it('fills a template with the URL or its parts', () => {
  const token = parseCredential(URL);
  expect(fillTemplate('{{send | json}} {{send | field "user"}}', [{ version: 1, token }])).toBe(`"${URL}" app`);
});

it('keeps the names of variables as the keys of a store', () => {
  const stored = (layout: object): object => {
    const own = { ...config, store: { kind: 'kubernetes', name: 'shop/db', ...layout } } as TokenFileConfig;
    const projection = projectAssignment(assigned(LOGIN), own);
    assertContent(own, projection);
    return textsOf(wantedContent(own, projection, assigned(LOGIN), undefined).entries);
  };
  const both = { DB_USER: 'app', DB_PASSWORD: 'p' };
  expect(stored({})).toMatchObject(both);
  expect(stored({ content: { login: 'DB_USER' } })).toEqual({ login: 'app' });
  expect(stored({ content: { DB_USER: 'send', DB_PASSWORD: 'send' }, spelling: {} })).toEqual(both);
  expect(() => stored({ content: { DB_PASSWORD: 'send' }, spelling: {} })).toThrow(
    expect.objectContaining({ code: 'store_misconfigured' }),
  );
});
