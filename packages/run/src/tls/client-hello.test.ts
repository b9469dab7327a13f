import { Duplex } from 'node:stream';
import { type ConnectionOptions, connect } from 'node:tls';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { readHello } from './client-hello.ts';
import { CIPHERS, GROUPS } from './offer.ts';

/** Resolves to the ClientHello that OpenSSL sends with these options. */
function helloOf(options: ConnectionOptions): Promise<Buffer> {
  const { promise, resolve } = Promise.withResolvers<Buffer>();
  const client = connect({ ...options, socket: new Duplex({ read: () => undefined, write: resolve }) });
  return promise.finally(() => client.destroy());
}

const usual = await helloOf({ servername: 'api.test', ALPNProtocols: ['h2', '::', 'http/1.1'] });

it('reads the name, the protocols and the versions', () => {
  const protocols = ['h2', 'http/1.1'];
  expect(readHello(usual)).toMatchObject({ name: 'api.test', protocols, minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3' });
});

it('reads the highest version of a caller that lists none', async () => {
  const hello = await helloOf({ maxVersion: 'TLSv1.2' });
  expect(readHello(hello)).toMatchObject({ name: undefined, protocols: [], maxVersion: 'TLSv1.2' });
});

it('knows each cipher and group by the name that OpenSSL has for its number', async () => {
  const ciphers = [...CIPHERS.values()];
  const groups = [...GROUPS.values()];
  expect(readHello(await helloOf({ ciphers: ciphers.join(':'), ecdhCurve: groups.join(':') }))).toMatchObject({
    ciphers,
    groups,
  });
});

it('treats an address in place of the name as no name, and refuses a name with a control character', () => {
  const withName = (name: string): Buffer => Buffer.from(usual.toString('latin1').replace('api.test', name), 'latin1');
  expect([readHello(withName('10.0.0.1')), readHello(withName('api\0test'))]).toMatchObject([
    { name: undefined },
    'unusable',
  ]);
});

it('recognizes plain HTTP at its first byte, and refuses an oversized record at once', () => {
  expect([readHello(Buffer.from('G')), readHello(Buffer.from('160301ffff', 'hex'))]).toEqual(['plain', 'unusable']);
});

it('waits for the whole message, however it is split into records', () => {
  const recordOf = (part: Buffer): Buffer => Buffer.from([22, 3, 1, part.length >> 8, part.length & 255, ...part]);
  const message = usual.subarray(5);
  fc.assert(
    fc.property(fc.integer({ min: 1, max: message.length - 1 }), (at) => {
      const split = Buffer.concat([recordOf(message.subarray(0, at)), recordOf(message.subarray(at))]);
      expect([readHello(split.subarray(0, at)), readHello(split)]).toEqual(['incomplete', readHello(usual)]);
    }),
  );
});

it('never throws for a damaged message', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(400), fc.nat(255)), { maxLength: 8 }), (changes) => {
      const damaged = Buffer.from(usual);
      for (const [at, byte] of changes) damaged[at] = byte;
      expect(() => readHello(damaged)).not.toThrow();
    }),
  );
});
