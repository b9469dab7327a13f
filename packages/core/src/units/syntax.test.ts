// biome-ignore-all lint/suspicious/noTemplateCurlyInString: systemd writes variables like this
import { expect, it } from 'vitest';
import { expandWord, formatCommand, parseCommands, parseEnvironmentFile, toWord } from './syntax.ts';

const wordsOf = (...texts: string[]) => parseCommands(texts).map(({ words }) => words);

it.each([
  [`/a "b c" 'd "e' --f="g h" ""`, [['/a', 'b c', 'd "e', '--f=g h', '']]],
  [String.raw`/a \xc3\xa4\101\s\\n \d`, [['/a', 'äA \\n', '\\d']]],
  ['/a \\\r\n# --off \\\r\n  b #c', [['/a', 'b', '#c']]],
  ['/a \\; ";" ; /b', [['/a', ';', ';'], ['/b']]],
  ['/a b\\\\\nUser=c', [['/a', 'b\\']]],
])('reads ExecStart=%j', (line, words) => {
  expect(wordsOf(`\ufeff[Service]\n ExecStart = ${line}`)).toEqual(words);
});

it('lets a drop-in replace the command, but only in its own section', () => {
  expect(wordsOf('[Service]\nExecStart=/a', '[Service]\nExecStart=\nExecStart=/b\n[X-Old]\nExecStart=/c')).toEqual([
    ['/b'],
  ]);
});

it.each(['', '-', ':'])('passes any text as one argument after the prefix %j', (prefix) => {
  const args = ['/my app', '', ';', '$A', '${A}', '100%i', 'a\nUser=root', `"'\\`, 'ü'];
  const line = formatCommand({ prefix, words: args.map((text) => toWord(text, prefix)) });
  const [command] = parseCommands([`[Service]\nExecStart=${line}`]);
  expect(command?.prefix).toBe(prefix);
  expect(command?.words.flatMap((word) => expandWord(word, prefix, 'a@b.service', new Map()))).toEqual(args);
});

it('reads an environment file as systemd does', () => {
  const text = `A = b "c" #d \r\n#B=1\nexport C=1\nD="e\nF=\\"$g"\nH='i\\'\nJ=k\\\nl\nM=\n`;
  expect(Object.fromEntries(parseEnvironmentFile(text))).toEqual({
    A: 'b "c" #d',
    D: 'e\nF="$g',
    H: 'i\\',
    J: 'kl',
    M: '',
  });
});
