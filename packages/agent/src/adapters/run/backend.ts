/** Finds out who listens at the address of `--to`, and whether the program answers there. */
import { statSync } from 'node:fs';
import { request } from 'node:http';
import { connect } from 'node:net';
import { refuseUpgrade } from '@rollcall/protocol/adapters/refuse-upgrade';
import type { ProxyPlan } from '../../run/plan.ts';
import { placeToken } from '../../services/token-placement.ts';
import { readTcpListeners } from '../tcp-sockets.ts';
import { listDescendants } from './process-tree.ts';
import { attempt } from './usable-files.ts';

/** `foreign`: another user has taken the port, and must not get the token. */
export async function inspectBackend(to: ProxyPlan['to']): Promise<'none' | 'foreign' | 'exposed' | 'loopback'> {
  if (!(await isListening(to))) return 'none';
  const listeners = (
    await Promise.all([false, true].map((isIPv6) => readTcpListeners(to.port, isIPv6).catch(() => [])))
  ).flat();
  const covering = listeners.filter(({ address }) => ['::', '0.0.0.0', to.host].includes(address));
  const isOwn = (uid: number): boolean =>
    uid === 0 ||
    uid === process.geteuid?.() ||
    listDescendants().some((pid) => attempt(() => statSync(`/proc/${pid}`).uid) === uid);
  if (!covering.every(({ uid }) => isOwn(uid))) return 'foreign';
  return covering.every(({ address }) => address === to.host) ? 'loopback' : 'exposed';
}

export function isListening({ host, port }: ProxyPlan['to']): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port }, () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', () => resolve(false));
  });
}

/** Resolves to the status, or `undefined` without an answer. */
export function askBackend(plan: ProxyPlan, token: string, timeoutMs: number): Promise<number | undefined> {
  const { url, headers } = placeToken(plan, `http://${plan.to.text}${plan.readyPath}`, token);
  return new Promise((resolve) => {
    const sent = request(
      url,
      { agent: false, signal: AbortSignal.timeout(timeoutMs), headers: { ...headers, 'User-Agent': 'rollcall-run' } },
      (answer) => {
        resolve(answer.statusCode);
        answer.on('error', () => undefined).resume();
      },
    );
    refuseUpgrade(sent);
    sent.on('error', () => resolve(undefined)).end();
  });
}
