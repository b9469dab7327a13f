import { expect, it } from 'vitest';
import { firstHeader } from '../places/place.ts';
import { withOrigin } from './headers.ts';

const forwarded = (headers: Record<string, string>, isRelayed: boolean): string | undefined =>
  firstHeader(
    withOrigin(Object.entries({ Host: 'inner:8080', ...headers }).flat(), {
      address: '192.0.2.9',
      isEncrypted: false,
      isRelayed,
    }),
    'forwarded',
  );

it.each<[Record<string, string>, string]>([
  [{ 'X-Forwarded-Host': 'shop.test, edge' }, 'proto=http;host=shop.test'],
  [{ 'X-Forwarded-Host': 'shop.test:1', 'X-Forwarded-Port': '8443' }, 'proto=http;host="shop.test:8443"'],
  [{ 'X-Forwarded-Port': '8443', 'X-Forwarded-Proto': 'https' }, 'proto=https;host="inner:8443"'],
  [{ Forwarded: 'for=_a;Host="[2001:db8::1]:81";proto=https, host=edge' }, 'proto=https;host="[2001:db8::1]:81"'],
  [{ Forwarded: 'host=other.test', 'X-Forwarded-Host': 'shop.test' }, 'proto=http;host=shop.test'],
])('takes the host from %j only if a trusted proxy has sent it', (headers, expected) => {
  expect(forwarded(headers, true)).toBe(`for=192.0.2.9;${expected}`);
  expect(forwarded(headers, false)).toBe('for=192.0.2.9;proto=http;host="inner:8080"');
});

it('takes the host from the :authority header of HTTP/2', () => {
  expect(forwarded({ ':authority': 'shop.test' }, false)).toBe('for=192.0.2.9;proto=http;host=shop.test');
});

it.each(['a;for=127.0.0.1', 'a",for="127.0.0.1', ''])('leaves out the host %j', (Host) => {
  expect(forwarded({ Host }, false)).toBe('for=192.0.2.9;proto=http');
});
