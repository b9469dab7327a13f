/** The shop's traffic, through nginx. Each request uses PostgreSQL and Redis, and an order also queues a job. */
import type { Row } from '../harness/site.ts';
import { type Answer, underTraffic } from '../harness/traffic.ts';

const PER_SECOND = 6;
/** Four, so that nginx sends each page to each of the three hosts. */
const PAGES = ['browse', 'order', 'browse', 'report'];

const PORTS = { strict: 8080, usual: 8081 };

/** With `usual`, nginx tries the next host for that service. */
export function underShoppers(
  work: () => Promise<unknown>,
  api: keyof typeof PORTS = 'strict',
  web: keyof typeof PORTS = 'strict',
): Promise<Answer[]> {
  const sites = [`${PORTS[web]}/web`, `${PORTS[api]}/api`];
  const urlOf = (number: number): string =>
    `http://127.0.0.1:${sites[number % 2]}/${PAGES[Math.floor(number / 2) % PAGES.length]}`;
  return underTraffic(PER_SECOND, urlOf, work);
}

export function summarize(answers: readonly Answer[]): { sent: number; failures: string[]; longestMs: number } {
  return {
    sent: answers.length,
    failures: answers.flatMap(({ failure }) => failure ?? []),
    longestMs: answers.reduce((most, { tookMs }) => Math.max(most, tookMs), 0),
  };
}

export function answersOf(service: string, answers: readonly Answer[]): Answer[] {
  return answers.filter(({ url }) => url.includes(`/${service}/`));
}

export function judgeRequests(service: string, answers: readonly Answer[]): Row {
  const { sent, failures, longestMs } = summarize(answersOf(service, answers));
  const causes = failures.length === 0 ? '' : ` (${[...new Set(failures)].join(', ')})`;
  return {
    measure: `${service}: failed requests`,
    result: `${failures.length} of ${sent}${causes}, slowest ${(longestMs / 1_000).toFixed(1)} s`,
    bound: '0',
    isMet: sent > 0 && failures.length === 0,
    requests: { failed: failures.length, sent },
  };
}
