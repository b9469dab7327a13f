import { encodeCredential, parsePostgresLogin } from '@rollcall/core/issuers';
import { expect, it } from 'vitest';
import { type Credential, environmentOf } from './environment.ts';
import { verifyMark } from './marks.ts';

const credential = (token: string, variable?: string): Credential => ({
  secret: 'a',
  path: '/mounted',
  agentPath: '/tokens/a',
  version: 1,
  token,
  variable,
});
const login = (url: string): string => encodeCredential(parsePostgresLogin(url));

it('sets the variables of a token, two logins and a credential with fields', () => {
  const first = 'postgresql://app:one@db:5432/shop';
  const second = 'postgresql://bi:two@db:5432/stats';
  const all = [
    credential('t$"k'),
    credential(login(first)),
    credential(login(second), 'STATS'),
    credential(encodeCredential({ user: 'u', password: 'p' }), 'MAIL'),
  ];
  expect(environmentOf(all, undefined)).toMatchObject({
    NODE_TOKEN: 't$"k',
    DATABASE_URL: first,
    PGPASSWORD: 'one',
    STATS: second,
    MAIL_USER: 'u',
    MAIL_PASSWORD: 'p',
  });
});

it('marks a process for its own version only, and keeps the mark of an outer run', () => {
  const [outer, mark = ''] = environmentOf([credential('one')], 'outer')['ROLLCALL_RUN']?.split(',') ?? [];
  expect([outer, verifyMark(mark, 'one'), verifyMark(mark, 'two')]).toEqual(['outer', '/tokens/a', undefined]);
});
