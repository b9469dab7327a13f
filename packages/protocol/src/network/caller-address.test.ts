import { expect, it } from 'vitest';
import { createCallerAddress } from './caller-address.ts';

const { of, forwarded } = createCallerAddress(['10.0.0.5', '10.1.0.0/16', 'fd00::/8']);

it.each([
  ['a caller without a proxy', '10.0.4.7', '', '10.0.4.7'],
  ['a caller that claims another address', '10.0.4.7', '10.9.9.9', '10.0.4.7'],
  ['a caller behind a proxy', '10.0.0.5', '10.9.9.9', '10.9.9.9'],
  ['a caller behind a proxy that claims another address', '10.0.0.5', '1.1.1.1, 10.9.9.9', '10.9.9.9'],
  ['a caller behind two proxies', '10.0.0.5', '1.1.1.1, 10.9.9.9, 10.1.2.3', '10.9.9.9'],
  ['a proxy itself', '10.0.0.5', '', '10.0.0.5'],
  ['a proxy behind a proxy', '10.0.0.5', '10.1.2.3', '10.1.2.3'],
  ['a header without a valid address', '10.0.0.5', 'unknown', '10.0.0.5'],
  ['addresses with ports', '10.0.0.5', '10.9.9.9:40112, 10.1.2.3:80', '10.9.9.9'],
  ['IPv6 in brackets', '10.0.0.5', '[2001:db8::7]:40112, [fd00::1]', '2001:db8::7'],
  ['IPv6', 'fd00::1', '2001:db8::7', '2001:db8::7'],
  ['IPv4 on a dual-stack socket', '::ffff:10.0.0.5', '10.9.9.9', '10.9.9.9'],
])('finds the address for %s', (_, connection, forwardedFor, expected) => {
  expect(of(connection, forwardedFor)).toBe(expected);
});

it('finds the nearest address that is not a proxy', () => {
  expect(forwarded('1.1.1.1, 10.9.9.9, 10.1.2.3')).toBe('10.9.9.9');
  expect(forwarded('')).toBeUndefined();
});
