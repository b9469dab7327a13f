import fc from 'fast-check';
import { expect, it } from 'vitest';
import { isTlsReply } from './tls-reply.ts';

it.each([
  ['a ServerHello', '160303007a02', true],
  ['an alert for an unknown server name', '15030300020270', true],
  ['an alert of TLS 1.0', '15030100020246', true],
  ['an echo of the ClientHello', '160301020001', false],
  ['an alert with a wrong length', '15030300200270', false],
  ['another protocol that begins with the same byte', '160000000002', false],
  ['the first byte of HTTP', '48', false],
  ['the beginning of a record', '160303', undefined],
  ['no bytes', '', undefined],
])('classifies %s', (_what, hex, expected) => {
  expect(isTlsReply(Buffer.from(hex, 'hex'))).toBe(expected);
});

it('never changes its result when more bytes arrive', () => {
  const bytes = fc.array(fc.constantFrom(0, 2, 3, 21, 22, 72), { maxLength: 8 });
  fc.assert(
    fc.property(bytes, bytes, (begun, rest) => {
      expect([undefined, isTlsReply(Buffer.from([...begun, ...rest]))]).toContain(isTlsReply(Buffer.from(begun)));
    }),
  );
});
