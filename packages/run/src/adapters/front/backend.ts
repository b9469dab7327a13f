/** Finds out who listens at the address of `--to`, and whether the program answers there. */
import { statSync } from 'node:fs';
import { request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { refuseUpgrade } from '@rollcall/protocol/adapters/refuse-upgrade';
import { type PlacedToken, placeToken } from '@rollcall/protocol/internal/network';
import { readTcpListeners } from '@rollcall/protocol/internal/tcp-sockets';
import type { ProxyPlan } from '../../plan.ts';
import { judgeListeners, type ListenerVerdict } from '../../proxy/judge-listeners.ts';
import { isRefusal } from '../../proxy/program-answers.ts';
import { attempt } from '../files/usable-files.ts';
import { listDescendants } from '../process/process-tree.ts';

const ASK_AGAIN_MS = 1_000;

/** `front` is where the wrapper listens, which may be the same port at another address. */
export async function inspectBackend(
  to: ProxyPlan['to'],
  front: AddressInfo | undefined,
): Promise<ListenerVerdict | 'none'> {
  if (!(await isListening(to))) return 'none';
  const listeners = (
    await Promise.all([false, true].map((isIPv6) => readTcpListeners(to.port, isIPv6).catch(() => [])))
  ).flat();
  const isOwn = (uid: number): boolean =>
    uid === 0 ||
    uid === process.geteuid?.() ||
    listDescendants().some((pid) => attempt(() => statSync(`/proc/${pid}`).uid) === uid);
  const others = listeners.filter(({ address, port }) => address !== front?.address || port !== front.port);
  return judgeListeners(
    others.map(({ address, uid }) => ({ address, isOwn: isOwn(uid) })),
    to.host,
  );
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

/**
 * Resolves to the status, or `undefined` without an answer. A request that hangs looks like one that is slow, so it stays
 * open while further ones follow. None is cut off early, because SIGPIPE could end a simple program.
 */
export function askBackend(plan: ProxyPlan, token: string, timeoutMs: number): Promise<number | undefined> {
  let timer: NodeJS.Timeout | undefined;
  return new Promise<number | undefined>((resolve, reject) => {
    let unanswered = 0;
    const askAgain = (): void => {
      unanswered += 1;
      // The pauses grow, because a slow program with one thread has to work through every request.
      timer = setTimeout(askAgain, ASK_AGAIN_MS * 2 ** unanswered);
      askOnce(plan, token, timeoutMs).then((status) => {
        unanswered -= 1;
        // The program may turn this request away because it is busy with the first.
        if (status !== undefined && status !== 503) resolve(status);
      }, reject);
    };
    timer = setTimeout(askAgain, ASK_AGAIN_MS);
    askOnce(plan, token, timeoutMs).then(resolve, reject);
  }).finally(() => clearTimeout(timer));
}

async function askOnce(plan: ProxyPlan, token: string, timeoutMs: number): Promise<number | undefined> {
  const { url, headers } = placeToken(plan, `http://${plan.to.text}${plan.readyPath}`, token);
  const status = await ask({ url, headers }, timeoutMs);
  if (status === undefined || !isRefusal(status) || headers[plan.header] !== `Bearer ${token}`) return status;
  for (const value of [`Token ${token}`, token]) {
    const other = await ask({ url, headers: { [plan.header]: value } }, timeoutMs);
    if (other !== undefined && (other < 400 || other === 404)) return other;
  }
  return status;
}

function ask({ url, headers }: PlacedToken, timeoutMs: number): Promise<number | undefined> {
  return new Promise((resolve) => {
    // The timeout may come from a measured time, and Node throws unless it is a whole number.
    const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
    const sent = request(
      url,
      { agent: false, signal, headers: { ...headers, 'User-Agent': 'rollcall-run' } },
      (answer) => {
        resolve(answer.statusCode);
        answer.on('error', () => undefined).resume();
      },
    );
    refuseUpgrade(sent);
    sent.on('error', () => resolve(undefined)).end();
  });
}
