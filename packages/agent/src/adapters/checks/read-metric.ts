/** Fetches a server's page of Prometheus metrics. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { isIP } from 'node:net';
import { parseMetricSelector, readCounter } from '@rollcall/core/internal/metrics-text';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import type { Reading } from '../../checks/usage-metric.ts';
import { causeOf } from '../../state/files-on-disk.ts';

const TIMEOUT_MS = 5_000;
const MAX_PAGE_BYTES = 16 * 2 ** 20;

/** Reads the counter that `selector` names. Never rejects. */
export async function readMetric(url: string, selector: string): Promise<Reading> {
  const fetched = await fetchMetrics(url);
  if ('cause' in fetched) return { kind: 'failed', cause: fetched.cause };
  const parsed = parseMetricSelector(selector);
  return { kind: 'read', value: parsed && readCounter(fetched.page, parsed) };
}

/**
 * Resolves to the page, or to why there is none. The request contains no secret. A certificate is verified unless the
 * server is on this host, where it would have to name the loopback address.
 */
export async function fetchMetrics(address: string): Promise<{ readonly page: string } | { readonly cause: string }> {
  const url = new URL(address);
  const options = { agent: false, headers: { accept: 'text/plain' }, rejectUnauthorized: !(await isThisHost(url)) };
  const request = (url.protocol === 'https:' ? tlsRequest : plainRequest)(url, options);
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    const { status, body } = await exchange(request, { signal, read: (page) => readAnswer(page, MAX_PAGE_BYTES) });
    return status === 200
      ? { page: Buffer.from(body).toString() }
      : { cause: `${address} answered with status ${status}` };
  } catch (error) {
    return { cause: `${address} did not answer (${signal.aborted ? 'timeout' : causeOf(error)})` };
  }
}

async function isThisHost({ hostname }: URL): Promise<boolean> {
  const host = hostname.replaceAll(/[[\]]/g, '');
  if (isIP(host) === 0) return host === 'localhost';
  // The agent's sandbox cannot list the interfaces. But only an address of this host can be bound.
  const socket = createSocket(isIP(host) === 6 ? 'udp6' : 'udp4');
  const isBound = await once(socket.bind(0, host), 'listening').then(
    () => true,
    () => false,
  );
  socket.close();
  return isBound;
}
