import { expect, it } from 'vitest';
import type { Options } from '../find/find-unit.ts';
import type { Connection } from '../records/connection.ts';
import { assertNoTlsServer } from './guard-tls.ts';

interface Case {
  readonly options?: Options;
  /** The unit's listeners, and those of other programs, as `ADDRESS PORT`. */
  readonly own?: readonly string[];
  readonly foreign?: readonly string[];
  readonly id?: string;
  readonly from?: Partial<Connection>;
}

const wrapped = { isWrapped: true, name: 'api', ports: [7070], to: ['127.0.0.1:17070'] };

/** `tls` is the only endpoint that answers a handshake. */
function check(tls: string, { options, own = ['0.0.0.0 7070'], foreign = [], id = 'api.service', from }: Case) {
  const machine: Parameters<typeof assertNoTlsServer>[0] = {
    inspectPort: async (_group, port) =>
      [...own, ...foreign]
        .filter((one) => one.endsWith(` ${port}`))
        .map((one) => ({ address: one.split(' ')[0] ?? '', isOwn: own.includes(one), options: undefined })),
    ownAddresses: () => ['192.0.2.1', '2001:db8::1'],
    speaksTls: async ({ host, port }) => `${host} ${port}` === tls,
  };
  const unit = { id, properties: { ContainerAddress: '172.18.0.2' } };
  const subject = { unit, options: options ?? { listen: [':7070'] }, from: from as Connection | undefined };
  return assertNoTlsServer(machine, subject, ['/etc/my api.conf']);
}

it.each<[string, string, Case]>([
  ['a wildcard address', '127.0.0.1 7070', {}],
  ['one address behind a wildcard listener', '192.0.2.1 7070', {}],
  ['an IPv6 listener', '::1 7070', { own: [':: 7070'] }],
  ['the second of two listeners', '192.0.2.1 7070', { own: ['127.0.0.1 7070', '192.0.2.1 7070'] }],
  ['the second port', '127.0.0.1 443', { options: { listen: [':7070', ':443'] }, own: ['0.0.0.0 443'] }],
  ['the address of a container', '172.18.0.2 7070', { id: 'compose:shop/api' }],
  ['the port that a wrapper would take', '127.0.0.1 7070', { options: { listen: [':7070'], to: [':7071'] } }],
  ['the port in --to', '127.0.0.1 7071', { options: { listen: [':7070'], to: [':7071'] }, own: ['127.0.0.1 7071'] }],
  ['the port of a wrapper with --hold', '127.0.0.1 7070', { from: { ...wrapped, needs: [] } }],
  ['the port behind a wrapper', '127.0.0.1 17070', { from: { ...wrapped, needs: ['api'] }, own: ['127.0.0.1 17070'] }],
])('refuses --listen for TLS at %s, and accepts it without TLS', async (_what, tls, given) => {
  await expect(check(tls, given)).rejects.toMatchObject({ code: 'unit_serves_tls' });
  await expect(check('', given)).resolves.toBeUndefined();
});

it.each<[string, Case]>([
  ['--hold', { options: { hold: [':7070'] } }],
  ['--tls-cert', { options: { listen: [':7070'], tlsCert: 'cert', tlsKey: 'key' } }],
  ['--tls-identity', { options: { listen: [':7070'], tlsIdentity: 'api' } }],
  ['a listener of another program', { foreign: ['127.0.0.1 7070'] }],
  ['a stopped unit', { own: [] }],
  ['a wrapper that terminates TLS itself', { from: { ...wrapped, needs: ['api'] } }],
])('ignores TLS at the port for %s', async (_what, given) => {
  await expect(check('127.0.0.1 7070', given)).resolves.toBeUndefined();
});

it('prints the command with the unit and its files', async () => {
  await expect(check('127.0.0.1 7070', {})).rejects.toMatchObject({
    details: { hint: expect.stringContaining("`rollcall service connect api.service '/etc/my api.conf'`") },
  });
});
