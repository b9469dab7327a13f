import { expect, it } from 'vitest';
import { Passages } from './hba-passages.ts';
import { findClosedLines, type HbaRule } from './hba-rules.ts';

const WIDE = '10.0.0.0 255.0.0.0';
const NARROW = '10.1.0.0 255.255.0.0';

it.each<[string[], number[]]>([
  [[`host all all md5 ${WIDE}`], []],
  [[`host shop app md5 ${WIDE}`], [1]],
  [[`host shop +app md5 ${WIDE}`], []],
  [[`host shop /^app md5 ${WIDE}`], []],
  [[`host shop app md5 ${NARROW}`, `host all all md5 ${WIDE}`], []],
  [[`host shop app md5 ${WIDE}`, `host all all md5 ${NARROW}`], [1]],
  [[`host shop app md5 ${WIDE}`, `hostssl all all md5 ${WIDE}`], [1]],
  [[`host shop app md5 ${WIDE}`, 'host all all reject all'], [1]],
  [[`host all app_a reject ${NARROW}`, `host all all md5 ${WIDE}`], [1]],
  [['host shop app md5 fd00:1:: ffff:ffff::', 'host all all md5 fd00:: ff00::'], []],
  [['host shop app md5 fd00:1:: ffff:ffff::', 'host all all md5 0.0.0.0 0.0.0.0'], [1]],
  [['local shop app md5', 'local all all peer'], [1]],
  [['local shop app peer'], []],
  [['host sameuser all md5 all'], [1]],
])('%j closes the lines %j', (lines, closed) => {
  const rules = lines.map((text, index): HbaRule => {
    const [type = '', database = '', user = '', method = '', address = null, netmask = null] = text.split(' ');
    return { line: index + 1, type, databases: [database], users: [user], method, address, netmask };
  });
  const role = (name: string) => ({ name, groups: [name, 'app'] });
  expect(findClosedLines(rules, role('app'), role('app_a'), 'app').map(({ line }) => line)).toEqual(closed);
});

const login = { user: 'app', address: '10.0.0.1', database: 'shop', application: '', hbaLine: 3 };

it.each([
  ['alone', [], 1],
  ['after a wrong password', [{ user: 'app_a', refusal: 'password' }], 0],
  ['where the login has got in', [{ user: 'app_a' }], 0],
] as const)('decides whether to report a pg_hba.conf rejection %s', (_when, before, count) => {
  const passages = new Passages([], 0);
  for (const more of [{}, ...before, { user: 'app_a', refusal: 'hba' } as const])
    passages.note({ ...login, ...more }, false);
  expect(passages.findRefused('app', 'app_a')).toHaveLength(count);
});

it('keeps the only caller of a line among many others, for 35 days', () => {
  const passages = new Passages([], 0);
  passages.note(login, false);
  for (let pod = 0; pod < 5_000; pod += 1) passages.note({ ...login, address: `pod-${pod}`, hbaLine: 4 }, false);
  passages.note({ ...login, user: 'app_a', address: 'agent', hbaLine: 4 }, true);
  const after = (days: number) => new Passages(passages.list(), days * 86_400_000).findUnproven('app', 'app_a');
  expect([passages.list().length, after(35), after(36)]).toMatchObject([202, [{ line: 3 }], []]);
});
