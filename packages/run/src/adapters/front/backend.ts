/** Finds out who listens at the program's address, and whether the program answers there. */
import { statSync } from 'node:fs';
import { request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { exchange } from '@rollcall/platforms/internal/exchange';
import { type PlacedToken, placeToken } from '@rollcall/protocol/internal/network';
import { readTcpListeners, type TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import type { Address, ProxyPlan } from '../../plan.ts';
import { judgeListeners, type ListenerVerdict } from '../../proxy/judge-listeners.ts';
import { isRefusal } from '../../proxy/program-answers.ts';
import { attempt } from '../files/usable-files.ts';
import { listDescendants } from '../process/process-tree.ts';

const ASK_AGAIN_MS = 1_000;
const ACCEPT_LOOK_MS = 20;

/** `front` is where the wrapper listens, which may be the same port at another address. */
export async function inspectBackend(to: Address, front: AddressInfo | undefined): Promise<ListenerVerdict | 'none'> {
  if (!(await isListening(to))) return 'none';
  const listeners = await readListeners(to);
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

/** Empty if the kernel's list is hidden. */
async function readListeners({ port }: Address): Promise<TcpSocket[]> {
  return (await Promise.all([false, true].map((isIPv6) => readTcpListeners(port, isIPv6).catch(() => [])))).flat();
}

/** How many connections the program has not accepted yet. `undefined` if it does not listen, or the list is hidden. */
export async function readBacklog(to: Address): Promise<number | undefined> {
  const own = (await readListeners(to)).filter(({ address }) => ['::', '0.0.0.0', to.host].includes(address));
  return own.length === 0 ? undefined : own.reduce((sum, { queued }) => sum + queued, 0);
}

/**
 * Resolves to whether the program itself takes a connection. The kernel completes one as soon as the port is bound, and
 * gunicorn binds it before it loads the application, which may fail.
 */
export async function acceptsConnection(to: Address, timeoutMs: number): Promise<boolean> {
  // The end of the input makes most servers close the connection, and wakes those that wait for data before they accept.
  const socket = connect(to).on('error', () => undefined);
  socket.end().resume();
  try {
    for (const untilMs = performance.now() + timeoutMs; !socket.destroyed && socket.bytesRead === 0; ) {
      await sleep(ACCEPT_LOOK_MS);
      if (!socket.connecting && (await readBacklog(to)) === 0) break;
      if (performance.now() >= untilMs) return false;
    }
    // A process that exits also ends the connection.
    return await isListening(to);
  } finally {
    socket.destroy();
  }
}

export function isListening({ host, port }: Address): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port }, () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', () => resolve(false));
  });
}

/** Resolves to the status, or `undefined` without an answer. */
export function askBackend(
  plan: ProxyPlan,
  to: Address,
  token: string,
  timeoutMs: number,
): Promise<number | undefined> {
  return askRepeatedly(() => askWithToken(plan, to, token, timeoutMs));
}

export function askWithoutToken(to: Address, path: string, timeoutMs: number): Promise<number | undefined> {
  return askRepeatedly(() => ask({ url: new URL(`http://${to.text}${path}`), headers: {} }, timeoutMs));
}

/**
 * A request that hangs looks like one that is slow, so it stays open while further ones follow. None is cut off early,
 * because SIGPIPE could end a simple program.
 */
function askRepeatedly(askOnce: () => Promise<number | undefined>): Promise<number | undefined> {
  let timer: NodeJS.Timeout | undefined;
  return new Promise<number | undefined>((resolve, reject) => {
    let unanswered = 0;
    const askAgain = (): void => {
      unanswered += 1;
      // The pauses grow, because a slow program with one thread has to work through every request.
      timer = setTimeout(askAgain, ASK_AGAIN_MS * 2 ** unanswered);
      askOnce().then((status) => {
        unanswered -= 1;
        // The program may turn this request away because it is busy with the first.
        if (status !== undefined && status !== 503) resolve(status);
      }, reject);
    };
    timer = setTimeout(askAgain, ASK_AGAIN_MS);
    askOnce().then(resolve, reject);
  }).finally(() => clearTimeout(timer));
}

async function askWithToken(
  plan: ProxyPlan,
  to: Address,
  token: string,
  timeoutMs: number,
): Promise<number | undefined> {
  const { url, headers } = placeToken(plan, `http://${to.text}${plan.readyPath}`, token);
  const status = await ask({ url, headers }, timeoutMs);
  if (status === undefined || !isRefusal(status) || headers[plan.header] !== `Bearer ${token}`) return status;
  for (const value of [`Token ${token}`, token]) {
    const other = await ask({ url, headers: { [plan.header]: value } }, timeoutMs);
    if (other !== undefined && (other < 400 || other === 404)) return other;
  }
  return status;
}

async function ask({ url, headers }: PlacedToken, timeoutMs: number): Promise<number | undefined> {
  // The timeout may come from a measured time, and Node throws unless it is a whole number.
  const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
  // The body is read after the exchange has ended, so the request needs the signal too.
  const sent = request(url, { agent: false, signal, headers: { ...headers, 'User-Agent': 'rollcall-run' } });
  return exchange(sent, { signal, read: (response) => response.resume().statusCode }).catch(() => undefined);
}
