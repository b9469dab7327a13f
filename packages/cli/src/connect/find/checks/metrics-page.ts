/** Finds the page on which a server exports its Prometheus metrics. */

import { originOf, type ServerPort } from './server-ports.ts';

export interface MetricsPage {
  readonly url: string;
  readonly text: string;
}

const SAMPLE = /^[A-Za-z_:][\w:]*(?:\{.*\})? [-+\d.]/m;

/** Resolves to the pages of metrics that these ports serve at `/metrics`. The requests contain no secret. */
export async function findMetricsPages(ports: readonly ServerPort[]): Promise<MetricsPage[]> {
  const { fetchMetrics } = await import('@rollcall/agent/internal/checks');
  const urls = ports.filter(({ protocol }) => protocol !== 'other').map((port) => `${originOf(port)}/metrics`);
  const fetched = await Promise.all(urls.map(async (url) => ({ url, ...(await fetchMetrics(url)) })));
  return fetched.flatMap((one) => ('page' in one && SAMPLE.test(one.page) ? { url: one.url, text: one.page } : []));
}
