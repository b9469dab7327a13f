/** Hashes as places. bcryptjs judges the results with its own comparison. */
import { hash } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { type Approval, conceal, findCopies } from '@rollcall/core/internal/managed-files';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { bcryptWithSalt, loadBcrypt } from '@rollcall/run/internal/templates';
import { compareSync, hashSync } from 'bcryptjs';
import fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { tokenAssignment } from '../token-files/token-file.fixture.ts';
import { approvePlaces, type Choices, type Proposal } from './approve-places.ts';
import { type Learned, listEditions } from './edit-file.ts';

const [OLD, NEW, OTHER] = ['0a', '1b', '2c'].map((pair) => pair.repeat(16)) as [string, string, string];
const FRESH: Learned = { earlier: [], escapes: [] };
const SALT = 'abcdefghijklmnopqrstuu';
const OTHER_SALT = 'zyxwvutsrqponmlkjihgfe';

const bcrypt = (value: string, salt = SALT, start = '$2y$04$'): string => hashSync(value, start + salt);
const sha256 = (value: string): string => hash('sha256', value);

function holding(tokens: readonly string[], more: Partial<Assignment> = {}): Assignment {
  const accept = tokens.map((text, at) => ({ version: at + 1, value: new SecretBytes('token', utf8(text)) }));
  return tokenAssignment({ accept, send: 1, ...more });
}

function connect(text: string, choices: Choices = {}, held = holding([OLD]), path = '/etc/app'): Proposal {
  return approvePlaces(path, utf8(text), held, choices);
}

/** One pass of the agent, which writes the first token. */
function pass(text: string, tokens: readonly string[], approval: Approval | undefined, learned = FRESH) {
  const { byHolding, error, undecided } = listEditions('/etc/app', utf8(text), holding(tokens), learned, approval);
  if (error) throw error;
  const edition = byHolding.get(1) ?? expect.unreachable();
  return { text: edition.content.toString(), learned: edition.learned, undecided: undecided.map(({ name }) => name) };
}

const namesIn = ({ approval }: Proposal): string[] => approval.places.map(({ name }) => name);
const refusal = (code: string): unknown => expect.objectContaining({ code });

beforeAll(() => loadBcrypt());

describe('a hash', () => {
  it.each<[string, (value: string) => string]>([
    ['prom', (value) => `root:${bcrypt(OTHER)}\nprom:${bcrypt(value)}\n`],
    ['users.prom', (value) => `users:\n  prom: ${bcrypt(value, SALT, '$2b$05$')}\n`],
    ['USERS prom', (value) => `USERS=prom:${bcrypt(value).replaceAll('$', () => '$$')}\n`],
    ['HASH', (value) => `HASH="${bcrypt(value, SALT, '$2a$04$').replaceAll('$', () => '\\$')}"\r\n`],
    ['root_password_sha2', (value) => `root_password_sha2 = ${sha256(value)}`],
    ['digest', (value) => `{"digest": "${sha256(value).toUpperCase()}"}`],
  ])('at %s keeps its spelling through a switch, a restart and a rollback', (name, fileWith) => {
    const proposal = connect(fileWith(OLD));
    expect(namesIn(proposal)).toEqual([`${name} (hash)`]);
    const switched = pass(fileWith(OLD), [NEW, OLD], proposal.approval);
    expect(switched.text).toBe(fileWith(NEW));
    expect(pass(switched.text, [NEW], proposal.approval).text).toBe(switched.text);
    expect(pass(switched.text, [OLD, NEW], proposal.approval, switched.learned).text).toBe(fileWith(OLD));
  });

  it('changes together with the value, which casts no doubt on a key', () => {
    const fileWith = (value: string): string => `SECRET=${value}\nCHECK=${bcrypt(value)}\n`;
    expect(pass(fileWith(OLD), [NEW, OLD], connect(fileWith(OLD)).approval).text).toBe(fileWith(NEW));
  });

  it('is repaired after the host has forgotten its version, and stays with a new salt', () => {
    const first = `prom:${bcrypt(OLD)}\n`;
    const { approval } = connect(first);
    const { learned } = pass(first, [NEW, OLD], approval);
    expect(pass(first, [NEW], approval, learned).text).toBe(`prom:${bcrypt(NEW)}\n`);
    expect(() => pass(first, [NEW], approval)).toThrow(refusal('managed_file_no_copy'));
    const resalted = `prom:${bcrypt(NEW, OTHER_SALT)}\n`;
    expect(pass(resalted, [NEW], approval, learned).text).toBe(resalted);
  });

  it('is no place of a file that was connected without it', () => {
    const plain = `TOKEN=${OLD}\n`;
    const added = `A=${bcrypt(OLD)}\nB=${sha256(OLD)}\n`;
    for (const approval of [undefined, connect(plain).approval])
      expect(pass(plain + added, [NEW, OLD], approval).text).toBe(`TOKEN=${NEW}\n${added}`);
    expect(pass(plain + added, [OLD], connect(plain).approval).undecided).toEqual(['B (hash)']);
    expect(namesIn(connect(plain + added))).toEqual(['A (hash)', 'B (hash)', 'TOKEN']);
  });

  it('stays if it is skipped, or may be an encryption key', () => {
    const text = `TOKEN=${OLD}\nA=${bcrypt(OLD)}\nDATA_KEY=${sha256(OLD)}\n`;
    const { approval, copies } = connect(text, { skip: ['A (hash)'] });
    expect(copies.map(({ verdict }) => verdict)).toEqual(['place', 'skipped', 'undecided']);
    expect(pass(text, [NEW, OLD], approval)).toMatchObject({
      text: text.replace(OLD, NEW),
      undecided: ['DATA_KEY (hash)'],
    });
    expect(namesIn(connect(text, { place: ['DATA_KEY (hash)'] }))).toContain('DATA_KEY (hash)');
    expect(namesIn(connect(text, {}, holding([OLD], { mayEncrypt: true })))).toEqual(['TOKEN']);
  });

  it('gives a grantee nothing to test a guess with', () => {
    const value = 'x'.repeat(22);
    const text = `A=${sha256(value)}\n`;
    const { learned } = pass(text, [value], connect(text, {}, holding([value])).approval);
    expect(conceal(learned.earlier, 'salt')).toEqual([{ bytes: 22, user: '' }]);
  });

  it('never lets a byte outside it change, whatever the hub sends', () => {
    const foreign = [bcrypt(OTHER), sha256(OTHER)];
    const fileWith = (salted: string, plain: string): string =>
      `bob:${foreign[0]}\nprom:${salted}\nsum = ${foreign[1]}\ndigest = "${plain}"\n`;
    const first = fileWith(bcrypt(OLD), sha256(OLD));
    const { approval } = connect(first);
    const token = fc.oneof(
      fc.stringMatching(/^[!-~]{1,90}$/, { size: 'max' }),
      fc.constantFrom(OTHER, OLD, sha256(OLD), bcrypt(OLD), ...foreign),
    );
    let written = 0;
    const property = fc.property(fc.array(token, { minLength: 1, maxLength: 4 }), (tokens) => {
      let state = pass(first, [OLD], approval);
      for (const next of tokens) {
        try {
          state = pass(state.text, [next], approval, state.learned);
        } catch (error) {
          expect(error).toEqual(refusal('managed_file_unsupported'));
          continue;
        }
        const salted = /^prom:(.*)/m.exec(state.text)?.[1] ?? '';
        expect([state.text, compareSync(next, salted)]).toEqual([fileWith(salted, sha256(next)), true]);
        written += 1;
      }
    });
    fc.assert(property, { numRuns: 60 });
    expect(written).toBeGreaterThan(30);
  });
});

describe('guesses of a hub', () => {
  it.each([
    ['short', 'x'.repeat(21), '/etc/app', ''],
    ['in a shadow file', OLD, '/srv/backup', ':19000:0:99999:7:::'],
    ['among the passwords of the system', OLD, '/etc/security/opasswd', ''],
  ])('are not tested if they are %s', (_where, value, path, rest) => {
    expect(namesIn(connect(`ada:${bcrypt(value)}${rest}\n`, {}, holding([value]), path))).toEqual([]);
    expect(namesIn(connect(`ada:${bcrypt(OLD)}\n`))).toEqual(['ada (hash)']);
  });

  it('cannot become a short password', () => {
    const text = `ada:${bcrypt(OLD)}\n`;
    expect(() => pass(text, ['short', OLD], connect(text).approval)).toThrow(refusal('managed_file_unsupported'));
  });

  it('meet only the approved bcrypt hashes, and a budget', () => {
    const text = `${Array.from({ length: 120 }, (_, at) => `user${at}:${bcrypt(OTHER)}\n`).join('')}ada:${bcrypt(OLD)}\n`;
    const count = (content: string, names: string[], isOpen: boolean): [number, number] => {
      let calls = 0;
      const counted = (value: string, salt: string): string => {
        calls += 1;
        return bcryptWithSalt(value, salt);
      };
      const hashes = { bcrypt: counted, names, isOpen };
      return [findCopies(utf8(content), { values: [{ secret: OLD, user: '' }], hashes }).length, calls];
    };
    expect(count(text, [], true)).toEqual([0, 100]);
    expect(count(text, ['ada (hash)'], false)).toEqual([1, 1]);
    expect(count(`ada:${bcrypt(OLD).replace('$04$', '$17$')}`, [], true)).toEqual([0, 0]);
    expect(namesIn(connect(text, { place: ['ada (hash)'] }))).toEqual(['ada (hash)']);
  });
});
