import type { RollcallError } from '@rollcall/core/errors';
import { Value } from 'typebox/value';
import { expect, it } from 'vitest';
import { readFleetFile } from './read-file.ts';
import { renderFleetSchema } from './schema.ts';
import { writeFleetFile } from './write-file.ts';

/** Several texts are the files f0, f1 and so on. */
function sourcesOf(text: string | string[]) {
  return Array.isArray(text) ? text.map((one, at) => ({ file: `f${at}`, text: one })) : { file: 'f', text };
}

function problemsOf(text: string | string[], prune = false): string[] {
  try {
    readFleetFile(sourcesOf(text), { prune });
    return [];
  } catch (error) {
    return (error as RollcallError).details['problems'] as string[];
  }
}

const valid = `version: 1
hosts: [007, 1e3, true]
pools:
  010: { max_hosts: "5" }
secrets:
  api:
    used_by:
      - pool:010
    policy: { every: 1d, auto: off }
# end`;

it('keeps names as written, and agrees with the JSON Schema and the export', () => {
  const { file, locate } = readFleetFile({ file: 'f', text: valid });
  expect(file).toMatchObject({ hosts: ['007', '1e3', 'true'], pools: { '010': { max_hosts: 5 } } });
  expect(locate([{ path: ['secrets', 'api', 'used_by', 'pool:010'], text: 'x' }])[0]).toMatch(/^f:8: /);
  expect(readFleetFile({ file: 'f', text: writeFleetFile(file) }).file).toEqual(file);
  const schema = JSON.parse(renderFleetSchema()) as object;
  const files = [
    file,
    { ...file, pools: { Web: {} } },
    { ...file, pools: { web: { max: 1 } } },
    { ...file, version: 2 },
  ];
  expect(files.map((one) => Value.Check(schema, one))).toEqual([true, false, false, false]);
  expect(files.map((one) => problemsOf(JSON.stringify(one), true).length)).toEqual([0, 1, 1, 1]);
});

it('reports every problem with its line, and repeats no value', () => {
  const problems = problemsOf(`pools:
  a: { maxHosts: 1, members: [h] }
  b: { members: [h] }
  c: { expire_after: hunter2 }
secrets:
  api:
    value: hunter2
    used_by: [a, hunter2!]
    issuer: h
    generate: true
    policy: { time_zone: hunter2 }
  other: {}
operators:
  ada: { role: admin, pools: [] }
names: none
# postgres://app:hunter2@db/app`);
  expect(problems.map((line) => line.split(': ', 2).join(' '))).toEqual([
    'f:1 version',
    'f:2 pools.a.maxHosts',
    'f:3 pools.b.members.h',
    'f:4 pools.c.expire_after',
    'f:7 secrets.api.value',
    'f:8 secrets.api.used_by.1',
    'f:10 secrets.api.generate',
    'f:11 secrets.api.policy.time_zone',
    'f:12 secrets.other.used_by',
    'f:14 operators.ada.role',
    'f:15 names',
    'f:16 the file',
  ]);
  expect(problems.join()).not.toContain('hunter2');
});

it('rejects every truncated copy of a file when pruning', () => {
  expect(problemsOf(`${valid}\r\n\n`, true)).toEqual([]);
  for (let length = 0; length < valid.length; length += 1)
    expect(problemsOf(valid.slice(0, length), true).length).toBeGreaterThan(0);
});

const read = (text: string | string[]) => readFleetFile(sourcesOf(text)).file;
const withPolicy = (lines: string) => `version: 1\nsecrets:\n  api:\n    used_by: [all]\n    policy:\n      ${lines}\n`;

it('resolves anchors and merge keys, and reports the line of the anchor for an error in it', () => {
  const text = `version: 1
x-monthly: &monthly { every: 30d, owner: web }
x-night: &night { allowed_hours: [22:00-06:00], owner: ops }
secrets:
  a: { used_by: &all [all], policy: *monthly }
  b:
    used_by: *all
    policy: { every: 7d, <<: [*monthly, *night] }`;
  expect(read(text)).toEqual({
    version: 1,
    secrets: {
      a: { used_by: ['all'], policy: { every: '30d', owner: 'web' } },
      b: { used_by: ['all'], policy: { every: '7d', owner: 'web', allowed_hours: ['22:00-06:00'] } },
    },
  });
  const [version, monthly, ...rest] = text.split('\n');
  expect(read([monthly, '---', version, ...rest].join('\n'))).toEqual(read(text));
  expect(problemsOf(text.replace('30d', 'often'))).toEqual([expect.stringMatching(/^f:2: secrets.a.policy.every/)]);
  expect(problemsOf(text.replace('x-night', 'night'))).toEqual([expect.stringMatching(/^f:3: night: .*with x-/)]);
});

it.each([
  ['lists', (n: number) => `[*a${n}, *a${n}]`, '[]'],
  ['merges', (n: number) => `{ <<: *a${n}, k${n}: *a${n} }`, '{}'],
])('bounds what the aliases of %s add', (_, double, first) => {
  const nested = (depth: number) =>
    `version: 1\nx-0: &a0 ${first}\n${Array.from({ length: depth }, (_, n) => `x-${n + 1}: &a${n + 1} ${double(n)}`).join('\n')}`;
  expect(problemsOf(nested(8))).toEqual([]);
  expect(problemsOf(nested(60))).toEqual([expect.stringContaining('aliases add more than')]);
});

it.each([
  ['unattended: yes', { unattended: true }],
  ['unattended: Off', { unattended: false }],
  ['allowed_hours: Mon,Tue 09:00-17:00', { allowed_hours: ['Mon,Tue 09:00-17:00'] }],
  ['owner: >\n        Payments\n        team', { owner: 'Payments team' }],
  ['every: P30D', { every: 'P30D' }],
  ['every: 30 Days', { every: '30 Days' }],
  ['# every: 30d', {}],
])('reads the policy %j', (lines, policy) => {
  expect(read(withPolicy(lines)).secrets?.['api']?.policy).toEqual(policy);
});

it('reads a single value as a list, and what is commented out as empty, which never lifts a limit', () => {
  const file = read(`version: 1
secrets: { api: { used_by: all } }
pools:
#  web: {}
operators:
  ada:
    role: operator
    pools:
    # - web
---
`);
  expect(file).toEqual({
    version: 1,
    secrets: { api: { used_by: ['all'] } },
    pools: {},
    operators: { ada: { role: 'operator', pools: [] } },
  });
  expect(problemsOf(withPolicy('every:'))).toHaveLength(1);
});

it.each([
  ['[Mon,Tue 09:00-09:59]', ['Mon,Tue 09:00-09:59'], 1],
  ['[Mon, Wed-Thu, Fri 09:00-17:00, Sun]', ['Mon,Wed-Thu,Fri 09:00-17:00', 'Sun'], 2],
  ['[Mon-Fri, 09:00-17:00]', ['Mon-Fri 09:00-17:00'], 1],
  ['[Mon,Tue,Wed,Thu,Fri,Sat,Sun 09:00-17:00]', ['Mon,Tue,Wed,Thu,Fri,Sat,Sun 09:00-17:00'], 1],
  ['[Sat, Sun]', ['Sat', 'Sun'], 0],
  ['[Sat, Sun, Mon-Fri 18:00-22:00]', ['Sat', 'Sun', 'Mon-Fri 18:00-22:00'], 2],
  ['[Mon-Fri 09:00-12:00,14:00-17:00]', ['Mon-Fri 09:00-12:00', '14:00-17:00'], 1],
  ['[09:00-12:00, 14:00-17:00]', ['09:00-12:00', '14:00-17:00'], 0],
  ['[Mon 00:00-24:00, Tue 09:00-09:59]', ['Mon 00:00-24:00', 'Tue 09:00-09:59'], 0],
  ['["Mon", "Tue 09:00-09:59"]', ['Mon', 'Tue 09:00-09:59'], 0],
  ['\n        - Mon\n        - Tue 09:00-09:59', ['Mon', 'Tue 09:00-09:59'], 0],
])('reads the allowed hours %j as %j', (written, ranges, noteCount) => {
  const { file, notes } = readFleetFile(sourcesOf(withPolicy(`allowed_hours: ${written}`)));
  expect([file.secrets?.['api']?.policy?.allowed_hours, notes.length]).toEqual([ranges, noteCount]);
  expect(read(writeFleetFile(file))).toEqual(file);
});

it('merges documents and files, and refuses a name that two of them declare', () => {
  const first =
    'version: 1\nhosts: [a]\npools: { web: {} }\n---\nhosts: [a, b]\nsecrets: { api: { used_by: all } }\n# end';
  const second = 'version: 1\nsecrets:\n  mail: { used_by: a }\n';
  expect(read([first, '# Nothing yet.', second])).toEqual({
    version: 1,
    hosts: ['a', 'b'],
    pools: { web: {} },
    secrets: { api: { used_by: ['all'] }, mail: { used_by: ['a'] } },
  });
  const { locate } = readFleetFile(sourcesOf([first, second]));
  expect(locate(['mail', 'api'].map((name) => ({ path: ['secrets', name], text: 'x' })))).toEqual([
    'f0:6: secrets.api: x',
    'f1:3: secrets.mail: x',
  ]);
  expect(problemsOf([first, second.replace('mail', 'api')])).toEqual([expect.stringMatching(/^f1:3: .* in f0:6;/)]);
  expect(problemsOf([first, second.replace('version: 1', '')])).toEqual([expect.stringMatching(/^f1:2: version/)]);
  expect(problemsOf([first, second, ''], true).map((line) => line.slice(0, 4))).toEqual(['f1:3', 'f2:1']);
  expect(problemsOf([first, `${second}# end`], true)).toEqual([]);
});
