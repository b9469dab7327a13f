/** The site's traffic, through nginx: readers, a program that calls the API, and editors. Each request uses PostgreSQL. */
import { setTimeout as sleep } from 'node:timers/promises';
import { bearer, GIVE_UP_MS } from '../harness/calls.ts';
import type { Row, Site } from '../harness/site.ts';
import { underTraffic } from '../harness/traffic.ts';
import { EDITOR } from './deploy.ts';

const SITE = 'http://127.0.0.1:8080';
/** The home page of a new project. */
const PAGE = 3;
const EDITORS_PAUSES_MS = [1_000, 8_000];

export function readToken({ control }: Site): string {
  return control.read('/etc/rollcall/tokens/callers/send');
}

/** Reports the failures of each kind of visitor. */
export async function underVisitors(site: Site, when: string, work: () => Promise<unknown>): Promise<void> {
  const ending = new AbortController();
  const jars = await Promise.all(EDITORS_PAUSES_MS.map(logIn));
  const editors = jars.map((jar, at) => edit(jar, EDITORS_PAUSES_MS[at] ?? 0, ending.signal));
  const headers = () => ({ ...bearer(readToken(site)), 'user-agent': 'newsletter' });
  const calling = underTraffic(
    2,
    () => `${SITE}/api/pages/`,
    () => work().finally(() => ending.abort()),
    headers,
  );
  const [calls, reads] = await Promise.all([
    calling,
    underTraffic(
      2,
      () => SITE,
      () => calling,
    ),
  ]);
  const failuresOf = (answers: typeof calls): (string | undefined)[] => answers.map(({ failure }) => failure);
  const slowestMs = Math.max(...[...calls, ...reads].map(({ tookMs }) => tookMs));
  site.report(
    judge(`Failed requests of readers, ${when}`, failuresOf(reads)),
    judge(`Failed calls with the token, ${when}`, failuresOf(calls)),
    judge(`Edits that failed or were logged out, ${when}`, (await Promise.all(editors)).flat()),
    { measure: `Slowest request, ${when}`, result: `${(slowestMs / 1_000).toFixed(1)} s` },
  );
}

function judge(measure: string, outcomes: readonly (string | undefined)[]): Row {
  const failures = outcomes.filter((one) => one !== undefined);
  const failed = failures.length;
  const sent = outcomes.length;
  const result = `${failed} of ${sent}${failed === 0 ? '' : ` (${[...new Set(failures)].join(', ')})`}`;
  return { measure, result, bound: '0', isMet: sent > 0 && failed === 0, requests: { failed, sent } };
}

type Jar = Map<string, string>;

async function logIn(): Promise<Jar> {
  const jar: Jar = new Map();
  await browse(jar, 'login/');
  if ((await browse(jar, 'login/', EDITOR)) !== 302) throw new Error('The editor cannot log in.');
  return jar;
}

/** Locks and unlocks a page, for which Wagtail queues jobs. Without a session, the answer is 403. */
async function edit(jar: Jar, pauseMs: number, signal: AbortSignal): Promise<(string | undefined)[]> {
  const outcomes: (string | undefined)[] = [];
  while (!signal.aborted) {
    const status = await browse(jar, `pages/${PAGE}/${outcomes.length % 2 ? 'unlock' : 'lock'}/`, {}).catch(String);
    outcomes.push(status === 302 ? undefined : `status ${status}`);
    await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
  }
  return outcomes;
}

async function browse(jar: Jar, path: string, form?: Record<string, string>): Promise<number> {
  const response = await fetch(`${SITE}/admin/${path}`, {
    ...(form && { method: 'POST', body: new URLSearchParams(form) }),
    headers: {
      cookie: [...jar].map((cookie) => cookie.join('=')).join('; '),
      'x-csrftoken': jar.get('csrftoken') ?? '',
      'x-requested-with': 'XMLHttpRequest',
    },
    redirect: 'manual',
    signal: AbortSignal.timeout(GIVE_UP_MS),
  });
  await response.arrayBuffer();
  for (const cookie of response.headers.getSetCookie()) {
    const [name = '', value = ''] = cookie.split(/[=;]/);
    // No page shows the messages, so that cookie would only grow.
    if (name !== 'messages') jar.set(name, value);
  }
  return response.status;
}
