import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseMetricSelector, readCounter } from './metrics-text.ts';

const read = (page: string, selector: string) =>
  readCounter(page, parseMetricSelector(selector) ?? expect.unreachable());

describe('a selector', () => {
  it.each<[string, string, Record<string, string>]>([
    ['hits_total', 'hits_total', {}],
    [' job:hits:sum{} ', 'job:hits:sum', {}],
    ['hits { kind = "old" , path="/a,b}" , }', 'hits', { kind: 'old', path: '/a,b}' }],
    ['hits{agent="say \\"hi\\""}', 'hits', { agent: 'say \\"hi\\"' }],
  ])('can be %s', (text, name, labels) => {
    expect(parseMetricSelector(text)).toEqual({ name, labels: new Map(Object.entries(labels)) });
  });

  it.each([
    '',
    '2xx',
    'hits-total',
    '{kind="old"}',
    'hits{kind=old}',
    "hits{kind='old'}",
    'hits{kind="old"',
    'hits{kind="old" path="/"}',
    'hits{kind!="new"}',
    'hits{kind=~"old.*"}',
    'hits 3',
    'rate(hits[5m])',
  ])('cannot be %j', (text) => {
    expect(parseMetricSelector(text)).toBeUndefined();
  });

  it('has at most 1,000 characters', () => {
    expect([1_000, 1_001].map((length) => parseMetricSelector('a'.repeat(length)) !== undefined)).toEqual([
      true,
      false,
    ]);
  });
});

describe('a counter', () => {
  const PAGE = [
    '# HELP hits The hits{kind="old"} 1000',
    '# TYPE hits counter',
    'hits{kind="old",path="/a"} 1',
    'hits{path="/b",kind="old"} 2',
    'hits{kind="older"} 4',
    'hits{note="kind=\\"old\\"} 9",kind="new"} 8',
    'hits 16',
    'hits_created{kind="old"} 1.7e9',
    'other{broken',
    '',
  ].join('\n');

  it.each([
    ['hits', 31],
    ['hits{kind="old"}', 3],
    ['hits{kind="old",path="/b"}', 2],
    ['hits{kind=""}', 16],
    ['hits{kind="none"}', undefined],
    ['hit', undefined],
  ])('is the sum of the series that %s selects', (selector, sum) => {
    expect([read(PAGE, selector), read(PAGE.replaceAll('\n', '\r\n'), selector)]).toEqual([sum, sum]);
  });

  it.each([
    ['hits 0', 0],
    ['hits 2.0', 2],
    ['hits 1.234567e+06', 1_234_567],
    ['hits 7 1767225600000', 7],
    ['hits{a="b"} 7 # {trace_id="abc"} 1.0', 7],
    ['\t hits\t{a="b",}\t7 ', 7],
    ['\ufeffhits 7', 7],
  ])('is read from the line %j', (line, value) => {
    expect(read(line, 'hits')).toBe(value);
  });

  it.each([
    'hits',
    'hits NaN',
    'hits +Inf',
    'hits -1',
    'hits many',
    'hits 1,5',
    'hits{a="b"}',
    'hits{a="b',
    'hits{a=b} 1',
  ])('is unknown, and not a partial sum, if the page also has the line %j', (line) => {
    expect(read(`hits{a="c"} 5\n${line}\n`, 'hits')).toBeUndefined();
  });

  it('is unknown on a page of another format', () => {
    expect(['', '<html>hits 3</html>', '{"hits": 3}'].map((page) => read(page, 'hits'))).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  it('is the sum of exactly the selected series, whatever text their labels contain', () => {
    const text = fc.string({ unit: fc.constantFrom(...'a "\\\n,={}#ü'.split('')), maxLength: 8 });
    const quote = (value: string) => `"${value.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`;
    const series = fc.record({
      name: fc.constantFrom('hits', 'hits_total', 'old_hits'),
      isWanted: fc.boolean(),
      note: text,
      value: fc.nat(),
      timestamp: fc.constantFrom('', ' 1767225600000'),
    });
    fc.assert(
      fc.property(text, fc.array(series), (kind, all) => {
        const lines = all.map(
          ({ name, isWanted, note, value, timestamp }) =>
            `${name}{note=${quote(note)},kind=${quote(isWanted ? kind : `${kind}x`)}} ${value}${timestamp}\n`,
        );
        const wanted = all.filter(({ name, isWanted }) => name === 'hits' && isWanted);
        const sum = wanted.length === 0 ? undefined : wanted.reduce((total, { value }) => total + value, 0);
        expect(read(lines.join(''), `hits{kind=${quote(kind)}}`)).toBe(sum);
      }),
    );
  });
});
