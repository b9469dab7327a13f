/** Surveys of real TLS servers. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createSecureContext, createServer, type TlsOptions } from 'node:tls';
import { askHandshake } from '@rollcall/run/internal/tls';
import { expect, it, onTestFinished } from 'vitest';
import { type Survey, surveyTls } from './survey-tls.ts';

function createPair(names: string, newKey = 'ec -pkeyopt ec_paramgen_curve:P-256'): { key: string; cert: string } {
  const words = `req -x509 -newkey ${newKey} -nodes -subj /CN=web -addext subjectAltName=${names} -keyout - -out -`;
  const pem = execFileSync('openssl', words.split(' '), { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
  return { key: pem, cert: pem };
}

const OWN = createPair('DNS:www.test,DNS:*.api.test');
const OTHER = createPair('DNS:other.test');
const RSA = createPair('DNS:www.test', 'rsa:2048');
const byName =
  (name: string, pair: typeof OWN): TlsOptions['SNICallback'] =>
  (asked, done) =>
    done(null, asked === name ? createSecureContext(pair) : undefined);

async function survey(options: TlsOptions, ownNames: string[] = []): Promise<Survey> {
  const server = createServer(options, (socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const words = { ownNames, names: [...ownNames, 'other.test'] };
  return surveyTls((host, offer) => askHandshake({ host, port, text: host }, offer, 5_000), ['127.0.0.1'], words);
}

it.each<[string, TlsOptions, string[], string | undefined]>([
  ['no name if none stands beside the secret', OWN, [], undefined],
  ['the name beside the secret that the certificate covers', OWN, ['db.test', 'eu.api.test'], 'eu.api.test'],
  ['a name that the server requires', { SNICallback: byName('other.test', OTHER) }, [], 'other.test'],
  ['TLS 1.2 if the server has nothing newer', { ...RSA, maxVersion: 'TLSv1.2' }, [], undefined],
])('accepts a server with one key, and uses %s', async (_what, options, ownNames, name) => {
  expect(await survey(options, ownNames)).toMatchObject({ kind: 'usable', name });
});

it.each<[string, TlsOptions, Survey['kind']]>([
  ['requires a client certificate', { requestCert: true }, 'client_certificate'],
  ['requires one with TLS 1.2', { requestCert: true, maxVersion: 'TLSv1.2' }, 'client_certificate'],
  ['only asks for one', { requestCert: true, rejectUnauthorized: false }, 'client_certificate'],
  ['has another key for a name in its configuration', { SNICallback: byName('other.test', OTHER) }, 'several_keys'],
  ['has another key for a name in its certificate', { SNICallback: byName('www.test', OTHER) }, 'several_keys'],
  ['has keys for RSA and ECDSA', { key: [OWN.key, RSA.key], cert: [OWN.cert, RSA.cert] }, 'several_keys'],
  ['supports only TLS 1.0', { minVersion: 'TLSv1', maxVersion: 'TLSv1' }, 'no_handshake'],
])('finds the obstacle of a server that %s', async (_what, options, kind) => {
  expect([(await survey(OWN)).kind, (await survey({ ...OWN, ...options })).kind]).toEqual(['usable', kind]);
});
