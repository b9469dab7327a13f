import { expect, it } from 'vitest';
import { fillTemplate, listsAcceptedTokens, loadFilters } from './fill-template.ts';

const fill = (text: string, token = 'a+b/c=') =>
  fillTemplate(text, [
    { version: 4, token: 'abc' },
    { version: 3, token },
  ]);
const unusable = (cause: string) =>
  expect.objectContaining({ code: 'token_file_template_unusable', details: { cause: expect.stringContaining(cause) } });

it.each([
  ['{{ send }} {{ version }}', 'abc 4'],
  ['{"tokens":{{accept|list}}}', '{"tokens":["abc","a+b/c="]}'],
  ['- {{ accept | json }} # {{version}}\n', '- "abc" # 4\n- "a+b/c=" # 3\n'],
  ['{{accept | url | join "|"}}', 'abc|a%2Bb%2Fc%3D'],
  ['Basic {{send | prefix "ops:" | base64}}', 'Basic b3BzOmFiYw=='],
  ['on {{accept | prefix ">" | join " "}} ~*', 'on >abc >a+b/c= ~*'],
  ['{{send | sha256}}', 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad'],
  ['allow {{accept}}', 'allow abc\nallow a+b/c='],
  ['{{accept}},', 'abc,a+b/c=,'],
  ['{{accept}}|', 'abc|a+b/c=|'],
  [' >{{accept}}', ' >abc >a+b/c='],
  ['{{send}} {{accept | others | list}} {{others}}', 'abc ["a+b/c="] {{others}}'],
  ['{{ send }}\n{{ accept | others }} {{version}}\n', 'abc\na+b/c= 3\n'],
  ['{{{send}}}', '{abc}'],
  ['{{literal "{{ send }}"}} {{send}}', '{{ send }} abc'],
])('renders %j', (text, expected) => {
  expect(fill(text)).toBe(expected);
});

it.each([
  '{{ range .Alerts }}{{ $labels.instance | toUpper }}{{ else }}{{ end }}{{end}}',
  '{{ .Version }} {{ .Accept }} {{"{{"}}',
  '{{ version }} {{ version | default("1") }} {{VERSION}} {{ sender }} {{ seed }} {{ send.at }}',
  '{{ others }} {{ others | list }} {{others | upper}} {{others|join(",")}} {{Others}} {{other}} {{others',
  '{{Accept}} {{accepted}} {{ sends }}',
  '{{#accept}}{{name}}{{/accept}} {{',
])('leaves %j unchanged for the program', (text) => {
  expect(fill(`{{send}} ${text}`)).toBe(`abc ${text}`);
});

it.each([
  '{{sned}}',
  '{{ SEND }}',
  '{{acept | list}}',
  '{{accepted}}',
  '{{verison}}',
  '{{accept}} {{accept | others}}',
  '{{send | others}}',
  '{{send}',
  '{{send',
  '{{send | b64}}',
  '{{send |}}',
  '{{accept | join}}',
  "{{accept | join ','}}",
  '{{send | url "x"}}',
])('refuses %j, and names its line', (text) => {
  expect(() => fill(`{{ send }}\n${text}\n`)).toThrow(unusable('line 2'));
});

it('refuses a misspelling in the style of the other placeholders', () => {
  expect(() => fill('{{send}}\n{{acept}}\n')).toThrow(unusable('line 2'));
});

it.each(['{{token}}', '{{ .send }}', '{send}'])('refuses a template with only %j', (text) => {
  expect(() => fill(text)).toThrow(unusable('neither'));
});

it('writes a token with quotes only through a filter that escapes it', () => {
  const token = `"'\\{{send}}`;
  expect(JSON.parse(fill('{{accept | list}}', token))).toEqual(['abc', token]);
  expect(fill('{{accept | url}}\n', token)).toBe('abc\n%22%27%5C%7B%7Bsend%7D%7D\n');
  for (const text of ['{{send}}', '{{accept | join ","}}'])
    expect(() => fill(text, token)).toThrow(unusable('characters'));
});

it('knows whether a template lists the accepted tokens', () => {
  expect(['{{ accept | list }}', '{{send}} {{literal "{{accept}}"}}'].map((text) => listsAcceptedTokens(text))).toEqual(
    [true, false],
  );
});

it('repeats the only token for the filter others, so that the result is never empty', () => {
  const text = '{{send}} {{accept | others | list}}';
  const alone = [{ version: 1, token: 'abc' }] as const;
  expect([fillTemplate(text, alone), listsAcceptedTokens(text)]).toEqual(['abc ["abc"]', true]);
});

it('hashes as libxcrypt does, with a salt that does not depend on the token', async () => {
  const text = '{{send | bcrypt}}';
  await loadFilters(text);
  const hashOf = (token: string, version = 1): string =>
    fillTemplate(text, [{ version, token }], { saltSeed: 'fleet' });
  // From Python's crypt.crypt(TOKEN, SALT).
  expect([hashOf('abc'), hashOf('x'.repeat(72)), hashOf('abc', 2)]).toEqual([
    '$2a$10$uOh9XQcy4cZYUHIcFBqNtO8mRqXtLx5ddNcHHYCj83oHp0Qtix4C6',
    '$2a$10$uOh9XQcy4cZYUHIcFBqNtO27QX.yyOQTnlP.lB6YP9SL6jiYyJoGO',
    '$2a$10$z513OpwsO0mFWsD.ORyvi.pCvkhN2JoFfZR6UTSgTykgda4q/WAfm',
  ]);
  expect(() => hashOf('x'.repeat(73))).toThrow(unusable('72 bytes'));
  expect(() => fill(text, 'x'.repeat(73))).toThrow(unusable('72 bytes'));
});
