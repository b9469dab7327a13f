import { describe, expect, it } from 'vitest';
import { createConnectionNamer } from './connection-names.ts';

/** Each observation is a list of connections, written as `PID USER NAME [ADDRESS]`. Returns what the issuer reports for each. */
function report(...observations: string[][]): string[] {
  const name = createConnectionNamer();
  return observations.map((lines) => {
    const { open, switched } = name(
      lines.map((line) => {
        const [pid, user = '', application = '', address = '192.0.2.2'] = line.split(' ');
        return { pid: Number(pid), user, application, address };
      }),
    );
    return [...open, ...switched].map(({ user, application }) => `${user}:${application}`).join(' ');
  });
}

describe('the name of an open connection', () => {
  it('does not change with the clients of a pooler', () => {
    expect(report(['1 a shop'], ['1 a psql'], ['1 a shop'])).toEqual(['a:shop', 'a:shop', 'a:shop']);
  });

  it('switches with the pooler, and back again, if it came from a client that has left', () => {
    expect(report(['1 a psql'], ['1 a'], ['1 a', '2 b'], ['2 b'], ['2 b'], ['3 a'])).toEqual([
      'a:psql',
      'a:psql',
      'a:psql b:',
      'b: b:psql',
      'b:',
      'a: a:psql',
    ]);
  });

  it('does not switch with a program at another address', () => {
    expect(report(['1 a psql'], ['1 a'], ['2 b shop 192.0.2.3']).at(-1)).toBe('b:shop');
  });

  it('does not switch with another program if its connection has never been renamed', () => {
    expect(report(['1 a billing'], ['1 a billing'], ['2 b shop']).at(-1)).toBe('b:shop');
  });
});
