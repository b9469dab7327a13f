import { utf8 } from '@rollcall/core/bytes';
import { type Approval, digestOf } from '@rollcall/core/internal/managed-files';
import { encodeCredential } from '@rollcall/core/issuers';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { tokenAssignment } from '../token-files/token-file.fixture.ts';
import { approvePlaces, type Choices } from './approve-places.ts';
import { type Learned, listEditions } from './edit-file.ts';
import { wantedOf } from './plan-file.ts';

const [OLD, NEW, THIRD] = ['0a', '1b', '2c'].map((pair) => pair.repeat(16)) as [string, string, string];
const COMMAND = '/usr/local/bin/nightly-report';
const base64 = (text: string) => Buffer.from(text).toString('base64');
const login = (user: string, password: string, host = 'db') =>
  encodeCredential({ user, password, host, port: '5432', dbname: 'shop', parameters: '' });
const versionOf = (text: string, at: number) => ({ version: at + 1, value: new SecretBytes('token', utf8(text)) });

class Managed {
  text: string;
  learned: Learned = { earlier: [], escapes: [] };
  approval: Approval | undefined;
  undecided: string[] = [];
  readonly #tokens: string[] = [];
  readonly #more: Partial<Assignment>;

  constructor(text: string, more: Partial<Assignment> = {}) {
    [this.text, this.#more] = [text, more];
  }

  /** Sends the first one. A token keeps its version. */
  #hold(tokens: readonly string[]): Assignment {
    this.#tokens.push(...tokens.filter((token) => !this.#tokens.includes(token)));
    const accept = tokens.map((token) => versionOf(token, this.#tokens.indexOf(token)));
    return tokenAssignment({ ...this.#more, accept, send: accept[0]?.version ?? 1 });
  }

  connect(token = OLD, choices: Choices = {}): this {
    const held = this.#hold([token]);
    this.approval = approvePlaces('/etc/app', utf8(this.text), held, { ...choices, former: this.approval }).approval;
    expect(this.send(token)).toBeUndefined();
    return this;
  }

  /** One pass of the agent. Returns the code of a refusal. */
  send(...tokens: string[]): string | undefined {
    const held = this.#hold(tokens);
    try {
      const { byHolding, error, undecided } = listEditions(
        '/etc/app',
        utf8(this.text),
        held,
        this.learned,
        this.approval,
      );
      if (error) throw error;
      const { content, learned } = byHolding.get(wantedOf(held)) ?? expect.unreachable();
      [this.text, this.learned, this.undecided] = [content.toString(), learned, undecided.map(({ name }) => name)];
      return undefined;
    } catch (error) {
      const { code } = error as { code?: string };
      if (!code?.startsWith('managed_file_')) throw error;
      return code;
    }
  }
}

describe('an approved location', () => {
  it.each([
    ['export API_TOKEN="§"', 'API_TOKEN'],
    ['§', 'value'],
    ['[client]\nhost=a\npassword = §', 'client.password'],
    ['a:\n  x: 1\n  db:\n# note\n    token: §', 'a.db.token'],
    ['{\n  "db": {\n    "token": "§"\n  }\n}', 'db.token'],
    ["define( 'DB_PASSWORD', '§' );", 'DB_PASSWORD'],
    ['<add key="Token" value="§"/>', 'Token'],
    ['URL=postgres://app:§@db/app', 'URL'],
    ['0 3 * * * root /usr/bin/mysqldump -h db -p§', 'mysqldump -p'],
    ['curl -H "Authorization: Bearer §" h', 'Authorization'],
    ['DATA_KEY_2024_V1 = decode("§")', 'DATA_KEY_2024_V1 decode'],
    ['env:\n  - name: TOKEN\n    value: §', 'env.TOKEN'],
    ["$c['api']['key']='§';", 'c.api.key'],
    ['/opt/sync admin Sommer2024 §', 'sync'],
    ['TOKENS=hunter2,§', 'TOKENS'],
    [`allow ${'f9'.repeat(16)} §`, 'allow'],
  ])('in %j is named %s', (text, name) => {
    const file = new Managed(text.replace('§', OLD)).connect();
    expect(file.approval?.places).toMatchObject([{ name }]);
    expect([file.send(NEW), file.text]).toEqual([undefined, text.replace('§', NEW)]);
  });

  it('is found after lines have moved, and its own line has changed', () => {
    const file = new Managed(`[a]\ntoken=${OLD}\n[b]\ntoken=${OLD}`).connect(OLD, { skip: ['b.token'] });
    file.text = `[b]\ntoken=${OLD}\n[a]\nport=1\ntoken = "${OLD}" # ours`;
    file.send(NEW, OLD);
    expect([file.text, file.undecided]).toEqual([`[b]\ntoken=${OLD}\n[a]\nport=1\ntoken = "${NEW}" # ours`, []]);
  });

  it.each([
    ['managed_file_no_copy', `A=${OLD}\nC=${OLD}`],
    ['managed_file_ambiguous', `A=${OLD}\nB=${OLD}\nB=${OLD}`],
  ])('causes %s in %j until the file is connected again', (code, text) => {
    const file = new Managed(`A=${OLD}\nB=${OLD}`).connect();
    file.text = text;
    expect(file.send(OLD, NEW)).toBe(code);
    expect([file.connect().send(NEW), file.text]).toEqual([undefined, text.replaceAll(OLD, NEW)]);
  });

  it('is not an encryption key with the same value as the token, unless root approves it', () => {
    const text = `API_TOKEN=${OLD}\nENCRYPTION_KEY=${OLD}\n#ENCRYPTION_KEY=${OLD}`;
    const file = new Managed(text).connect();
    expect([file.undecided, file.send(NEW), file.text]).toEqual([
      ['ENCRYPTION_KEY'],
      undefined,
      text.replace(OLD, NEW),
    ]);
    const named = new Managed(text).connect(OLD, { place: ['ENCRYPTION_KEY'] }).connect();
    expect([named.send(NEW), named.text]).toEqual([undefined, text.replace(OLD, NEW).replace(OLD, NEW)]);
  });

  it('is chosen together with the other files of its unit', () => {
    const token = `API_TOKEN=${OLD}`;
    const key = `DISK_KEY=${OLD}`;
    const held = tokenAssignment({ accept: [versionOf(OLD, 0)] });
    const approve = (text: string, choices: Choices) => approvePlaces('/etc/app', utf8(text), held, choices).approval;
    expect([approve(key, {}).places.length, approve(key, { beside: [utf8(token)] }).places.length]).toEqual([1, 0]);
    expect(approve(token, { beside: [utf8(key)], skip: ['DISK_KEY'] }).skipped).toEqual(['DISK_KEY']);
  });

  it('is not a word of a command that equals the password', () => {
    const commands = 'mkdir -p shop\nchown shop:shop /var/backups\n';
    const file = new Managed(`${commands}PGPASSWORD=shop pg_dump -U shop shop`).connect(login('shop', 'shop'));
    expect(file.undecided).toEqual(['mkdir -p', 'chown']);
    for (const [user, password] of [
      ['shop_b', NEW],
      ['shop', 'shop'],
      ['shop', THIRD],
    ] as const) {
      expect(file.send(login(user, password))).toBeUndefined();
      expect(file.text).toBe(`${commands}PGPASSWORD=${password} pg_dump -U ${user} shop`);
    }
  });

  it('does not grow with a version that includes the text after it', () => {
    const file = new Managed(`URL=https://a:${OLD}@host/x`).connect();
    expect(file.send(`${OLD}@host`)).toBe('managed_file_unsupported');
    file.learned = { earlier: [], escapes: [] };
    expect(file.send(NEW, `${OLD}@host`)).toBe('managed_file_no_copy');
    expect([file.send(NEW, OLD), file.text]).toEqual([undefined, `URL=https://a:${NEW}@host/x`]);
  });

  it('accepts a value with a quote inside base64 only if the encoded text is just the credential', () => {
    const odd = `${NEW}","admin":"yes`;
    expect(new Managed(`A=${base64(`{"token":"${OLD}"}`)}`).connect().send(odd)).toBe('managed_file_unsupported');
    const bare = new Managed(`A=${base64(OLD)}`).connect();
    expect([bare.send(odd), bare.text]).toEqual([undefined, `A=${base64(odd)}`]);
  });

  it('rejects a value of another length if the file stores the length', () => {
    const file = new Managed(`a:1:{s:5:"token";s:32:"${OLD}";}`).connect();
    expect([file.send(`${NEW}0`), file.send(NEW)]).toEqual(['managed_file_unsupported', undefined]);
  });
});

describe('a later copy with a skipped name', () => {
  it.each([
    ['the same version', OLD, ['JOB', 'JOB']],
    ['a later version', NEW, ['JOB']],
  ])('and %s is undecided until root skips it too', (_, token, undecided) => {
    const file = new Managed(`A=${OLD}\nJOB=${OLD}`).connect(OLD, { skip: ['JOB'] });
    expect([file.send(token), file.undecided]).toEqual([undefined, []]);
    file.text += `\nJOB=${token}`;
    expect([file.send(token), file.undecided]).toEqual([undefined, undecided]);
    expect(file.connect(token).undecided).toEqual(undecided);
    const { approval } = file.connect(token, { skip: ['JOB'] });
    expect([file.undecided, file.connect(token, { skip: ['JOB'] }).approval]).toEqual([[], approval]);
    expect([file.send(THIRD), file.text]).toEqual([undefined, `A=${THIRD}\nJOB=${OLD}\nJOB=${token}`]);
  });
});

describe('a list of keys', () => {
  it.each([
    ['comma', '', '', '§'],
    ['comma', '"', '', '"§"'],
    ['comma', '', "'' # none", "'§' # none"],
    ['json', '', '[]', `'["§"]'`],
    ['json', '', '', `'["§"]'`],
    ['json', '', '"[]"', `'["§"]'`],
    ['json', '', "'[]'", `'["§"]'`],
    ['space', '', '', "'§'"],
    ['json', '"', '', `'["§"]'`],
    ['comma', '', 'first,second', '§,first,second'],
    ['space', '', '"first second"', '"§ first second"'],
    ['json', '', `'["first"]'`, `'["§","first"]'`],
  ] as const)('as %s, beside a key in %j, adds a key to %j', (format, quote, before, after) => {
    const textOf = (key: string, list: string) => `KEY=${quote}${key}${quote}\r\nOLD_KEYS=${list}\r\n`;
    const file = new Managed(textOf(OLD, before), { isKey: true, list: { variable: 'OLD_KEYS', format } }).connect();
    expect(file.text).toBe(textOf(OLD, before));
    for (const [key = '', ...other] of [[OLD, NEW], [NEW, OLD], [NEW], [NEW, THIRD], [THIRD, NEW], [THIRD]])
      expect([file.send(key, ...other), file.text]).toEqual([
        undefined,
        textOf(key, after.replace('§', other[0] ?? key)),
      ]);
  });

  it.each([
    [{}, `KEY=${OLD},${THIRD}`, `KEY=${NEW},${THIRD}`],
    [{ variable: 'OLD_KEYS' }, `KEY=${OLD}\nOLD_KEYS=${THIRD}`, `KEY=${NEW}\nOLD_KEYS=${NEW},${THIRD}`],
  ])('keeps an earlier key that the hub has disabled: %j', (list, before, after) => {
    const file = new Managed(before, {
      isKey: true,
      list: { ...list, format: 'comma' },
      refuse: [versionOf(THIRD, 8)],
    }).connect();
    expect([file.send(NEW, OLD), file.send(NEW), file.text]).toEqual([undefined, undefined, after]);
  });

  it('is not a variable that the hub names later', () => {
    const text = `KEY=${OLD}\nDISK_KEY=other`;
    const file = new Managed(text, { isKey: true, list: { variable: 'DISK_KEY', format: 'comma' } });
    file.approval = new Managed(text).connect().approval;
    expect([file.send(OLD, NEW), file.text, file.undecided]).toEqual([undefined, text, ['DISK_KEY']]);
  });
});

describe('a file that release 0.5.0 connected', () => {
  function recorded(text: string, copies: number, ...values: string[]): Managed {
    const earlier = values.map((value) => ({ bytes: value.length, digest: digestOf(value), user: '' }));
    return Object.assign(new Managed(text), {
      learned: { earlier, escapes: Array.from({ length: copies }, () => ({})) },
    });
  }

  it('keeps its locations, and also updates a new copy', () => {
    const file = recorded(`A=${NEW}\nB=${NEW}`, 2, OLD, NEW);
    expect(file.send(NEW)).toBeUndefined();
    file.text = `A=${NEW}\nC=${OLD}\nMY_TOKEN=${NEW}`;
    expect([file.send(THIRD), file.text]).toEqual([undefined, `A=${THIRD}\nC=${THIRD}\nMY_TOKEN=${THIRD}`]);
  });

  it('does not overwrite a command whose text the hub has sent as a version', () => {
    const file = recorded(`TOKEN=${OLD}`, 1, OLD);
    file.send(COMMAND);
    file.text += `\n@daily root ${COMMAND}`;
    expect([file.send(NEW), file.text]).toEqual([undefined, `TOKEN=${NEW}\n@daily root ${COMMAND}`]);
  });

  it.each([
    ['managed_file_ambiguous', recorded(`TOKEN=${OLD}\nENCRYPTION_KEY=${OLD}`, 2, OLD)],
    ['managed_file_ambiguous', recorded(`TOKEN=${COMMAND}\n@daily root ${COMMAND}`, 1, OLD, COMMAND)],
    ['managed_file_unsupported', recorded(`SQLite format 3\0 ${OLD} `, 1, OLD)],
  ])('blocks with %s before the switch', (code, file) => {
    expect(file.send(OLD, NEW)).toBe(code);
  });
});

describe('for any file and any values from the hub', () => {
  /** `§` is the value, and the pattern has what the syntax around it allows there. */
  const settings: readonly (readonly [string, RegExp])[] = [
    ['A_PASSWORD=§', /[^\s"'`$\\;|&<>(){}#*]+/],
    ['B_PASSWORD="§" # note', /[^"`$\\\n]+/],
    ["C_PASSWORD='§'", /[^'\n]+/],
    ['{"password":"§","admin":false}', /[^"\\\n]+/],
    ['<token>§</token>', /[^<>&\n]+/],
    ['URL=postgres://app:§@db.example.org/shop', /[\w.~%-]+/],
    ['curl -H X-Token:§ localhost', /[^\s"'`$\\;|&<>(){}#*]+/],
  ];
  const words = [COMMAND, 'https://api.example.org/v1', 'another-long-password', 'shop', OLD];
  const others = words.flatMap((word, at) => [
    `job${at} ${word}`,
    `OTHER${at}_PASSWORD=${word}`,
    `DATA${at}=${base64(`x=${word}`)}`,
  ]);
  const piece = fc.constantFrom(
    ...words,
    NEW,
    THIRD,
    '@db.example.org',
    'A_PASSWORD=',
    base64(OLD),
    ...'"\'`$\\;|&<>(#%,=:/-'.split(''),
  );
  const secret = fc.oneof(
    fc.constantFrom(...words, NEW, THIRD),
    fc.array(piece, { minLength: 1, maxLength: 3 }).map((all) => all.join('')),
  );
  const step = fc.record({
    secret,
    isHidden: fc.boolean(),
    shift: fc.nat(9),
    isReverted: fc.nat(5).map((n) => n === 0),
  });
  const literally = (text: string) => text.replaceAll(/[^\w§]/g, '\\$&');

  it('every byte outside the approved locations is unchanged, and no value breaks out of its string', {
    timeout: 120_000,
  }, () => {
    let writes = 0;
    const property = fc.property(
      fc.shuffledSubarray([...settings], { minLength: 1, maxLength: 4 }),
      fc.shuffledSubarray(others),
      fc.record({ end: fc.constantFrom('\n', '\r\n'), isLogin: fc.boolean(), isApproved: fc.boolean() }),
      fc.array(step, { minLength: 2, maxLength: 8 }),
      (own, foreign, { end, isLogin, isApproved }, steps) => {
        // A password that equals another field of its login counts as an ordinary word.
        const tokenOf = (text: string, isHidden = false) =>
          isLogin ? login('app', text, isHidden ? text : 'primary') : text;
        const chosen = own.filter(([line]) => !isLogin || own.length === 1 || !line.startsWith('URL'));
        const skip = ['job4', 'OTHER4_PASSWORD', 'DATA4.x'];
        let lines = [
          ...chosen,
          ...foreign.filter((line) => isApproved || !/^[a-z]+4/i.test(line)).map((line) => [line, /$^/] as const),
        ];
        const first = () => lines.map(([line]) => line.replace('§', OLD)).join(end);
        const file = new Managed(first());
        if (isApproved) file.connect(tokenOf(OLD), { skip });
        else expect(file.send(tokenOf(OLD))).toBeUndefined();
        for (const { secret: next, isHidden, shift, isReverted } of steps) {
          const move = <Line>(all: Line[]) => [...all.slice(shift), ...all.slice(0, shift)];
          lines = move(lines);
          file.text = isReverted ? first() : move(file.text.split(end)).join(end);
          if (file.send(tokenOf(next, isHidden)) === undefined) writes += 1;
          const expected = lines.map(([line, value]) => literally(line).replace('§', () => value.source));
          expect(file.text).toMatch(new RegExp(`^${expected.join(end)}$`));
        }
      },
    );
    fc.assert(property, { numRuns: 100 });
    expect(writes).toBeGreaterThan(100);
  });
});
