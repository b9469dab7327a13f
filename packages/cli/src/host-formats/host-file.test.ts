import { isRollcallError } from '@rollcall/core/errors';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseHostFile } from '../commands/fleet/host-import.ts';
import type { HostInFile } from './host-list.ts';

function parse(text: string): HostInFile[] {
  return parseHostFile(new TextEncoder().encode(text));
}

function problemsOf(text: string | Uint8Array): unknown {
  try {
    return parseHostFile(typeof text === 'string' ? new TextEncoder().encode(text) : text);
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return error.details['problems'] ?? error.code;
  }
}

describe('a CSV file', () => {
  it.each([
    ['a plain one', 'host,address\nagent-1,10.0.0.1:7444\nagent-2,\n'],
    ['with CRLF', 'host,address\r\nagent-1,10.0.0.1:7444\r\nagent-2,\r\n'],
    ['without a last newline', 'host,address\nagent-1,10.0.0.1:7444\nagent-2'],
    ['with spaces and quotes', 'host, address\n "agent-1" , "10.0.0.1:7444"\nagent-2 \n'],
    ['with its columns in another order', 'ADDRESS,Host\n10.0.0.1:7444,agent-1\n,agent-2\n'],
  ])('%s', (_, text) => {
    expect(parse(text)).toEqual([
      { place: 'line 2', host: 'agent-1', address: '10.0.0.1:7444' },
      { place: 'line 3', host: 'agent-2' },
    ]);
  });

  it('counts blank lines in line numbers', () => {
    expect(parse('\n\nhost\n\r\nagent-1\n   \nagent-2\n').map(({ place }) => place)).toEqual(['line 5', 'line 7']);
  });

  it.each([
    ['no header', 'agent-1,10.0.0.1:7444,\n', [expect.stringContaining('needs a header')]],
    ['totals', 'host,cores\na,1\nTotal,1', [expect.stringContaining('line 3')]],
    ['a duplicate column', 'host,host\na,b\n', ['line 1: duplicate column']],
    ['nothing', '', ['the file contains no hosts']],
    ['only a header', 'host\n\n', ['the file contains no hosts']],
    ['too many fields', 'host\na\nb,c,d\n', ['line 3: found 3 fields, expected 1']],
    ['an empty host', 'host,address\n,10.0.0.1:7444\n', ['line 2: host is empty']],
    ['an open quote', 'host\n"agent-1\n', ['line 2: unclosed or misplaced quote']],
    ['text after a quote', 'host\n"agent-1"x\n', ['line 2: unclosed or misplaced quote']],
    ['an overlong host id', `host\n${'x'.repeat(201)}\n`, ['line 2: host is too long']],
    ['several errors', 'host\na,b\n"\n', ['line 2: found 2 fields, expected 1', 'line 3: unclosed or misplaced quote']],
  ])('with %s is refused', (_, text, problems) => {
    expect(problemsOf(text)).toEqual(problems);
  });

  it('may have a legacy code page only in other columns', () => {
    expect(problemsOf(Buffer.from('host;site\na;Zürich', 'latin1'))).toEqual([{ place: 'line 2', host: 'a' }]);
    expect(problemsOf(Buffer.from('host;site\nZürich;a', 'latin1'))).toEqual(['line 2: not UTF-8']);
  });

  it('has a note for what is ignored', () => {
    const notes: string[] = [];
    parseHostFile(Buffer.from('Our fleet\nhost,adress\na,b'), (note) => notes.push(note));
    expect(notes).toEqual(['ignored line 1, column adress']);
  });
});

describe('other lists', () => {
  it.each([
    ['# fleet\nweb-1  # first\n\nweb-2.example.\nhost\n', 'web-1 web-2.example host'],
    ['web-1, web-[2-3]', 'web-1 web-2 web-3'],
    ['\ufeffsep=;\r\n#;Host Name\r\n1;a\r\n;\r\n2;b;;\r\n', 'a b'],
    [
      '[web]\nw[08:12:2] note="a, b"\n; old\n[db]\nw08\nd-[a:b]:22\n[db:vars]\nx=1\n[all:children]\nweb',
      'w08 w10 w12 d-a d-b',
    ],
    [
      'all:\n  hosts:\n    007:\n  vars:\n    hosts: [no]\n    key: !vault x\n  children:\n    web:\n      hosts:\n        w[1:2]:',
      '007 w1 w2',
    ],
    ['{"_meta":{"hostvars":{"a":{"load":0.5}}},"all":{"children":["web"]},"web":{"hosts":["a","b"]}}', 'a b'],
    ['["a",{"hostname":"b","address":null,"reach":"pull"}]', 'a b'],
    ['```csv\nhost,site\na,b\n```', 'a'],
    ['- a\n- host: b', 'a b'],
  ])('reads %j', (text, hosts) => {
    expect(parse(text).map(({ host }) => host)).toEqual(hosts.split(' '));
  });

  it.each([
    ['10.0.0.1 web-1', 'needs a header'],
    ['web-[3:1]', 'a range'],
    ['web-[1:999999999]', 'more than 10000'],
    ['web-[1:9999]\n'.repeat(30), 'repeats'],
    ['web:\n  host:\n    a:', 'only hosts, children and vars'],
    ['web:\n  hosts: [a]\nweb:\n  hosts: [b]', 'duplicate key'],
    ['PK\x03\x04\0', 'workbook'],
  ])('names the cause of a refusal: %#', (text, cause) => {
    expect(problemsOf(text)).toEqual([expect.stringContaining(cause)]);
  });

  it('finds the hosts with any separator and any text in other columns', () => {
    const remark = fc.string({ unit: fc.constantFrom(...'a ,;\t"\n#[ü'.split('')) });
    const property = fc.property(
      fc.array(remark, { minLength: 1 }),
      fc.constantFrom(...',;\t|'.split('')),
      (remarks, separator) => {
        const rows = remarks.map((text, at) => `"${text.replaceAll('"', '""')}"${separator}h${at}`);
        const hosts = parse([`remark${separator}host`, ...rows].join('\r\n'));
        expect(hosts.map(({ host }) => host)).toEqual(remarks.map((_, at) => `h${at}`));
      },
    );
    fc.assert(property, { seed: 1, numRuns: 500 });
  });
});

describe('a JSON file', () => {
  it('names its entries by number', () => {
    expect(parse(' [{"host":"agent-1","address":"10.0.0.1:7444"},\n{"host":"agent-2"}]')).toEqual([
      { place: 'entry 1', host: 'agent-1', address: '10.0.0.1:7444' },
      { place: 'entry 2', host: 'agent-2' },
    ]);
  });

  it.each([
    ['[]', ['the file contains no hosts']],
    ['{"host":"agent-1"}', ['the file: expected a list of hosts or an Ansible inventory']],
    ['[{"host":"a","host":"b"}]', ['the file: invalid JSON or duplicate key']],
    ['[{"host":"a"}', ['the file: invalid JSON or duplicate key']],
    ['[{"host":"a"},{"host":7}]', ['entry 2: host must be a string']],
    ['[{"hots":"a"}]', ['entry 1: expected one field host']],
    ['[{}]', ['entry 1: expected one field host']],
  ])('%s is refused', (text, problems) => {
    expect(problemsOf(text)).toEqual(problems);
  });
});

describe('arbitrary input', () => {
  it('yields either hosts or errors', () => {
    fc.assert(
      fc.property(
        fc.oneof(
          fc.string({ unit: 'binary' }),
          fc.string().map((text) => `host,address\n${text}`),
        ),
        (text) => {
          const outcome = problemsOf(text);
          expect(Array.isArray(outcome) ? outcome.length : 1).toBeGreaterThan(0);
        },
      ),
    );
  });

  it('survives a round trip through CSV', () => {
    const cell = fc
      .string({ minLength: 1, maxLength: 20 })
      .map((text) => text.replaceAll(/[\r\n]/g, ' ').trim())
      .filter((text) => text !== '' && !text.endsWith('.'));
    fc.assert(
      fc.property(fc.array(cell, { minLength: 1 }), (names) => {
        const lines = names.map((name) => `"${name.replaceAll('"', '""')}"`);
        expect(parse(`host\n${lines.join('\n')}\n`).map(({ host }) => host)).toEqual(names);
      }),
      { seed: 1 },
    );
  });
});
