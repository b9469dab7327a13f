/** Users of a site with signed cookies, which has `/login` and `/me` at port 8000 of each host. */
import { get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from './hosts.ts';
import type { Site } from './site.ts';

export const LIFETIME_S = 40;
/** Each visit renews the cookie. The slowest users return shortly before it would expire. */
const PAUSES_MS = [200, 500, 1_000, 5_000, 20_000, 28_000, 31_000, 34_000];

/** Reports whether they stay logged in while `rotate` replaces the key. With `retries`, they try the other host if one is down, as a load balancer would. */
export async function underUsers(site: Site, rotate: () => Promise<void>, { retries = false } = {}): Promise<void> {
  const [host] = site.hosts as [Host];
  const first = await visit(host, '/login?name=absent');
  const ending = new AbortController();
  const users = PAUSES_MS.map((pauseMs) => browse(site, pauseMs, retries, ending.signal));
  try {
    await rotate();
  } finally {
    ending.abort();
  }
  const statuses = (await Promise.all(users)).flat();
  const failed = statuses.filter((status) => status !== 200).length;
  const { status } = await visit(host, '/me', first.cookie);
  site.report(
    {
      measure: 'Visits that failed or were logged out',
      result: `${failed} of ${statuses.length}`,
      bound: '0',
      isMet: failed === 0,
      requests: { failed, sent: statuses.length },
    },
    {
      measure: 'A cookie of the first key, at the end',
      result: `${status}`,
      bound: '401',
      isMet: first.status === 200 && status === 401,
    },
  );
}

/** Logs in once, and then alternates between the hosts. Returns the status of each visit. */
async function browse({ hosts }: Site, pauseMs: number, retries: boolean, signal: AbortSignal): Promise<number[]> {
  let { cookie } = await visit(hosts[0] as Host, `/login?name=user-${pauseMs}`);
  const statuses: number[] = [];
  while (!signal.aborted) {
    await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    const visitNext = (step: number) => visit(hosts[(statuses.length + step) % hosts.length] as Host, '/me', cookie);
    const first = await visitNext(0);
    const answer = retries && first.status === 0 ? await visitNext(1) : first;
    statuses.push(answer.status);
    cookie = answer.cookie;
  }
  return statuses;
}

function visit({ address }: Host, path: string, cookie = ''): Promise<{ status: number; cookie: string }> {
  return new Promise((resolve) => {
    const options = { agent: false, headers: { cookie }, signal: AbortSignal.timeout(120_000) };
    get(`http://${address}:8000${path}`, options, (response) => {
      const renewed = response.resume().headers['set-cookie']?.[0]?.split(';')[0];
      resolve({ status: response.statusCode ?? 0, cookie: renewed ?? cookie });
    }).on('error', () => resolve({ status: 0, cookie }));
  });
}
