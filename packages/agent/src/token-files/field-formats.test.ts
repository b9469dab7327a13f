import { encodeCredential, parsePostgresLogin } from '@rollcall/core/issuers';
import { formatFieldFiles, variablesOf } from '@rollcall/platforms/internal/field-formats';
import { fillTemplate } from '@rollcall/run/internal/templates';
import { expect, it } from 'vitest';

const token = encodeCredential(parsePostgresLogin('postgres://app:a%3A%22b@db/shop?sslmode=verify-full'));
const fill = (text: string) => fillTemplate(text, [{ version: 1, token }]);

it('writes a login with its TLS settings, and nothing more for a plain token', () => {
  expect(new Map(formatFieldFiles([token])).get('pgpass')).toBe('db:5432:shop:app:a\\:"b\n');
  expect(Object.fromEntries(variablesOf(token, 'URL'))).toMatchObject({ PGSSLMODE: 'verify-full', PGPASSWORD: 'a:"b' });
  expect(formatFieldFiles(['plain'])).toEqual([]);
});

it('fills a template with fields, and refuses an unknown or unescaped one', () => {
  expect(fill('{{send | field "user"}} {{send | field "password" | json}}')).toBe('app "a:\\"b"');
  for (const name of ['password', 'constructor'])
    expect(() => fill(`{{send | field "${name}"}}`)).toThrow(
      expect.objectContaining({ code: 'token_file_template_unusable' }),
    );
});

it('does not write the login of another database as one of PostgreSQL', () => {
  const withScheme = (scheme: string) =>
    encodeCredential({ ...parsePostgresLogin('postgres://app:p@db/shop'), scheme });
  expect(Object.fromEntries(formatFieldFiles([withScheme('other')]))).toEqual({ user: 'app', password: 'p' });
  expect(String(variablesOf(withScheme('other'), 'URL'))).not.toMatch(/PG|postgres/);
  expect(new Map(formatFieldFiles([withScheme('postgresql')])).get('url')).toBe('postgresql://app:p@db:5432/shop');
});
