/**
 * Plans a front (the proxy before a server's port) for a server that terminates TLS itself, or refuses that server. The
 * front answers callers with the server's own private key, from `--tls-key`. So the server must use that one key for
 * all callers, and must not ask for client certificates. Nothing here changes a file.
 */

import type { KeyObject } from 'node:crypto';
import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';
import { type ConfigWords, readConfigWords } from '../find/tls/config-words.ts';
import { readKey } from '../find/tls/server-key.ts';
import { type Survey, surveyTls } from '../find/tls/survey-tls.ts';
import { listHosts } from './guard-tls.ts';
import type { UnitSurvey } from './plan-places.ts';

type FrontPort = FrontPlan['ports'][number];
type Subject = Pick<UnitSurvey, 'unit' | 'files'>;
type Obstacle = Exclude<Survey, { kind: 'usable' }>;

const OBSTACLES = {
  no_handshake: 'does not complete a TLS 1.2 or 1.3 handshake at its first address',
  http3: 'also listens for UDP, so callers with HTTP/3 would bypass the front',
} as const;

/**
 * Returns the front's plan `to` with the path of the server's key, and with `tls` set for each port that answers a
 * handshake. `from` is the current front, if any. Throws `unit_client_certificates`, `unit_tls_unsupported`,
 * `run_tls_unusable` for a wrong key, or `usage` if no port uses TLS.
 */
export async function withServerTls(
  context: Context,
  subject: Subject,
  { from, to }: { readonly from: FrontPlan | undefined; readonly to: FrontPlan },
  keyFile: string,
): Promise<FrontPlan> {
  const tlsKey = resolve(keyFile);
  const key = await readKey(context, tlsKey);
  if (key === undefined) throw keyError(`${tlsKey} does not contain an unencrypted private key in PEM format`);
  const paths = subject.files.map(({ path }) => path);
  const words = await readConfigWords(context, subject.unit, paths);
  const ports: FrontPort[] = [];
  for (const port of to.ports) {
    const survey = await surveyPort(context, subject, port, words);
    const known = from?.ports.find((one) => one.port === port.port)?.tls;
    // Keep the known setting if the port shows no TLS now, because the server is stopped or its current front lacks the
    // key. The test of the new front then decides.
    const isHidden = known !== undefined && (survey === undefined || survey.kind === 'no_handshake');
    ports.push({ ...port, tls: isHidden ? known : survey && toTls(subject, port.port, survey, key) });
  }
  if (ports.every(({ tls }) => tls === undefined))
    throw usageError(
      `--tls-key alone is for a server that terminates TLS itself, and ${subject.unit.id} does not answer a TLS handshake`,
      from?.check === undefined
        ? 'Leave out --tls-key. To let Rollcall add TLS to a server without TLS, also pass --tls-cert.'
        : `Its current front may hide the server's TLS. Remove the front first: \`${formatFix({ command: 'service remove', args: [subject.unit.id] })}\`.`,
    );
  return { ...to, ports, tlsKey };
}

/** Tests the TLS of one port with handshakes. Returns `undefined` if the unit does not listen there with TLS. */
export async function surveyPort(
  { io: { machine } }: Context,
  { unit }: Pick<Subject, 'unit'>,
  { address, port }: Pick<FrontPort, 'address' | 'port'>,
  words: ConfigWords,
): Promise<Survey | undefined> {
  const listeners = await machine.inspectPort(unit.properties['ControlGroup'] ?? '', port);
  if (!listeners.some(({ isOwn }) => isOwn)) return undefined;
  const hosts = [...new Set([address, ...listHosts(listeners, machine.ownAddresses())])];
  const speaksTls = await Promise.all(hosts.map((host) => machine.speaksTls({ host, port })));
  if (!speaksTls.includes(true)) return undefined;
  // The kernel diverts only TCP to the front, so callers with HTTP/3 would bypass it.
  const { udp } = await machine.socketsOf(unit.id, []);
  if (udp.some((one) => one.port === port)) return { kind: 'http3' };
  const asked = hosts.filter((host, at) => host === address || speaksTls[at]);
  return surveyTls((host, offer) => machine.askHandshake({ host, port }, offer), asked, words);
}

/** Returns the front's TLS setting for the port. Throws if the survey found an obstacle, or the key does not match. */
function toTls(subject: Subject, port: number, survey: Survey, key: KeyObject): FrontPort['tls'] {
  if (survey.kind !== 'usable') throw obstacleError(subject, port, survey);
  if (!survey.certificate.checkPrivateKey(key))
    throw keyError(`the key does not belong to the certificate that ${subject.unit.id} presents at port ${port}`);
  return { name: survey.name };
}

/** Returns the error that explains why this TLS port cannot have a front. */
export function obstacleError(subject: Subject, port: number, obstacle: Obstacle): RollcallError {
  const at = `at port ${port}, ${subject.unit.id}`;
  if (obstacle.kind === 'client_certificate')
    return new RollcallError('unit_client_certificates', {
      cause: `${at} asks ${obstacle.callers} for a certificate`,
      hint: adviseCutover(subject),
    });
  if (obstacle.kind === 'several_keys')
    return unsupportedError(subject, `${at} presents a certificate with a different key to ${obstacle.callers}`);
  return unsupportedError(subject, `${at} ${OBSTACLES[obstacle.kind]}`);
}

/** Returns a `unit_tls_unsupported` error whose hint suggests a cutover, in which all hosts switch at once. */
export function unsupportedError(subject: Subject, cause: string): RollcallError {
  return new RollcallError('unit_tls_unsupported', { cause, hint: adviseCutover(subject) });
}

function adviseCutover({ unit, files }: Subject): string {
  const [secret = 'NAME'] = files.flatMap(({ secrets }) => secrets);
  const connect = formatFix({ command: 'service connect', args: [unit.id, ...files.map(({ path }) => path)] });
  const policy = formatFix({ command: 'secret policy', args: [secret, '--switch', 'together'] });
  return `Use a cutover instead, in which all hosts switch at the same moment and callers are briefly interrupted. Run \`${connect}\` on a terminal, or with --check in a script. Then run \`${policy}\` on the hub.`;
}

function keyError(cause: string): RollcallError {
  const hint =
    "Set --tls-key to the key file in the server's configuration. If that file is newer than the server's certificate, reload the server first.";
  return new RollcallError('run_tls_unusable', { cause, hint });
}
