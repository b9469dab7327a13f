/** A login whose user and password are in different files of a Compose project. */
import { utf8 } from '@rollcall/core/bytes';
import { pairLogin, valueIn } from '@rollcall/core/internal/managed-files';
import { encodeCredential } from '@rollcall/core/issuers';
import { SecretBytes } from '@rollcall/core/keys';
import { describe, expect, it } from 'vitest';
import { tokenAssignment } from '../token-files/token-file.fixture.ts';
import { approvePlaces, type Choices } from './approve-places.ts';
import { listEditions } from './edit-file.ts';

const [OLD, NEW] = ['0a', '1b'].map((pair) => pair.repeat(16)) as [string, string];
const urlOf = (user: string, password: string): string => `postgres://${user}:${password}@db:5432/cms`;
const loginOf = (user: string, password: string): string => encodeCredential({ user, password, dbname: 'cms' });
const braced = (text: string): string => `$\{${text}}`;

function holding(...logins: string[]) {
  const accept = logins.map((text, at) => ({ version: at + 1, value: new SecretBytes('token', utf8(text)) }));
  return tokenAssignment({ accept, send: 1 });
}

type Files = Record<string, string>;

/** Connects the files, and returns them with the second login. */
function rotate(
  variables: Files,
  files: Files,
  others: Record<string, Files> = {},
  choices: Choices = {},
  user = 'cms_a',
): Files {
  const first = holding(loginOf('cms', OLD));
  const both = holding(loginOf('cms', OLD), loginOf(user, NEW));
  const read = Object.entries(files).map(([path, text]) => ({
    path,
    content: utf8(text),
    seenAs: `/run/secrets/${path}`,
  }));
  const toMap = (all: Files) => new Map(Object.entries(all));
  const project = {
    files: read,
    variables: toMap(variables),
    others: new Map(Object.entries(others).map(([name, own]) => [name, toMap(own)])),
  };
  const byPath = pairLogin(project, [valueIn(loginOf('cms', OLD))]);
  const next = read.map(({ path, content }) => {
    const pairing = byPath.get(path);
    const { approval } = approvePlaces(path, content, first, {
      ...choices,
      pairings: pairing && { [first.secret]: pairing },
    });
    if (approval.places.length === 0) return [path, files[path]];
    expect(approvePlaces(path, content, first, { former: approval }).approval).toEqual(approval);
    const { byHolding, error } = listEditions(path, content, both, { earlier: [], escapes: [] }, approval);
    if (error) throw error;
    const edition = byHolding.get(2) ?? expect.unreachable();
    // The way back restores each byte.
    const back = listEditions(path, edition.content, both, edition.learned, approval).byHolding.get(1);
    expect(back?.content.toString()).toBe(files[path]);
    return [path, edition.content.toString()];
  });
  return Object.fromEntries(next) as Files;
}

const service = (...lines: string[]): string =>
  `services:\n  cms:\n    image: cms\n    user: cms\n    environment:\n${lines.map((line) => `      ${line}\n`).join('')}`;
const PAIR = { DB_USER: 'cms', DB_PASSWORD: OLD, DB_NAME: 'cms', SMTP_USER: 'cms' };
const URL = { URL: urlOf('cms', OLD) };
const unsupported = expect.objectContaining({ code: 'managed_file_unsupported' });

describe('the user of a login', () => {
  it.each<[string, Files, (user: string, password: string) => Files]>([
    [
      'a literal variable',
      PAIR,
      (user, password) => ({
        env: `DB_PASSWORD=${password}\n`,
        compose: service(`DB_USER: ${user}`, 'DB_PASSWORD: $DB_PASSWORD', 'DB_NAME: cms', 'SMTP_USER: cms'),
      }),
    ],
    [
      'the default of a variable, in a list',
      PAIR,
      (user, password) => ({
        env: `PG_PASS=${password}\n`,
        compose: service(`- DB_USER=${braced(`PG_USER:-${user}`)}`, `- DB_PASSWORD=${braced('PG_PASS:?')}`),
      }),
    ],
    [
      'a URL',
      URL,
      (user, password) => ({
        env: `DB_PASS=${password}\n`,
        compose: service(`URL: "${urlOf(user, braced('DB_PASS'))}"`, '# URL: postgres://cms:$OTHER@db'),
      }),
    ],
    [
      'a variable whose name does not match',
      URL,
      (user, password) => ({
        env: `APP_USER=${user}\nDB_PASS=${password}\nNAME=cms\n`,
        compose: service(`URL: postgres://${braced('APP_USER')}:${braced('DB_PASS')}@db/${braced('NAME')}`),
      }),
    ],
    [
      'a variable beside a Compose secret',
      { DB_USER: 'cms', DB_PASSWORD_FILE: '/run/secrets/password' },
      (user, password) => ({ password: `${password}\n`, compose: service(`DB_USER: '${user}'`) }),
    ],
    [
      "a URL beside the server's first password",
      { ...URL, POSTGRES_PASSWORD: OLD },
      (user, password) => ({
        env: `POSTGRES_PASSWORD=${password}\nURL=${urlOf(user, password)}\n`,
        compose: service('POSTGRES_USER: cms'),
      }),
    ],
  ])('changes with its password in %s', (_name, variables, filesWith) => {
    expect(rotate(variables, filesWith('cms', OLD))).toEqual(filesWith('cms_a', NEW));
  });

  const files = { env: `DB_PASSWORD=${OLD}\n`, compose: service('DB_USER: cms') };

  it('must have a place, or the password does not change', () => {
    expect(() => rotate({ DB_PASSWORD: OLD }, files)).toThrow(unsupported);
    expect(() => rotate(PAIR, { ...files, compose: service() })).toThrow(unsupported);
    expect(() => rotate({ POSTGRES_PASSWORD: OLD }, { env: `POSTGRES_PASSWORD=${OLD}\n` })).toThrow(unsupported);
    expect(rotate(PAIR, files)['env']).toContain(NEW);
  });

  it('does not cover another login with the same password', () => {
    expect(() => rotate(PAIR, { ...files, env: `${files.env}MAIL_PASSWORD=${OLD}\n` })).toThrow(unsupported);
  });

  it('cannot add text around its place', () => {
    expect(() => rotate(PAIR, files, {}, {}, 'cms privileged')).toThrow(unsupported);
  });

  const withSecond = (user: string, second: string) =>
    `${service(`DB_USER: ${user}`)}  second:\n    environment:\n      DB_USER: ${second}\n`;
  const both = { ...files, compose: withSecond('cms', 'cms') };
  const stranger = { second: { ...PAIR, DB_PASSWORD: 'another' } };

  it('changes in another service only if that gets the same password, and is not skipped', () => {
    const skip = ['services.second.environment.DB_USER (user)'];
    expect(rotate(PAIR, both, { second: PAIR })['compose']).toBe(withSecond('cms_a', 'cms_a'));
    expect(rotate(PAIR, both, stranger)['compose']).toBe(withSecond('cms_a', 'cms'));
    expect(rotate(PAIR, both, { second: PAIR }, { skip })['compose']).toBe(withSecond('cms_a', 'cms'));
  });

  it('does not change where a service with another password may share its setting', () => {
    expect(() => rotate(PAIR, files, stranger)).toThrow(unsupported);
  });

  it('does not change in a URL without a database', () => {
    const bare = (password: string) => urlOf('cms', password).replace(/\/cms$/, '');
    const compose = service(`URL: ${bare('$DB_PASSWORD')}`);
    expect(() => rotate({ URL: bare(OLD) }, { ...files, compose })).toThrow(unsupported);
  });
});
