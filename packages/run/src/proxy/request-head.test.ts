import { expect, it } from 'vitest';
import { formatHead } from './request-head.ts';

it('adds the host, and the length that servers expect of a POST', () => {
  expect(formatHead('POST', '/a', ['A', '\xe4'], 'b:1')).toEqual({
    text: 'POST /a HTTP/1.1\r\nHost: b:1\r\nA: \xe4\r\nContent-Length: 0\r\nConnection: keep-alive\r\n\r\n',
    bodyBytes: 0,
    isLast: false,
  });
});

it.each([
  ['PUT', false],
  ['GET', true],
  ['HEAD', true],
])('a %s with a body is the last request of its connection: %s', (method, isLast) => {
  expect(formatHead(method, '/', ['Content-Length', '2'], 'b')).toMatchObject({ bodyBytes: 2, isLast });
});

it.each([
  ['/a b', []],
  ['/', ['Host', 'a', 'host', 'b']],
  ['/', ['A', 'b\r\nC: d']],
  ['/', ['A', '\u010a']],
])('rejects the target %j with the headers %j', (url, headers) => {
  expect(() => formatHead('GET', url, headers, 'b')).toThrow();
});
