/** In a pod, the cluster's agent comes to the proxy's own port. */
import { plainAddress } from '@rollcall/protocol/internal/network';
import { findMisplaced } from '../../places/misplaced.ts';
import { literal } from '../../places/place.ts';
import { POD_HEADERS, USES_HEADER } from '../../proxy/pod-messages.ts';
import type { UseLog } from '../../proxy/use-log.ts';
import { PROBE_AGENT } from './admission.ts';
import type { ProxyState } from './call.ts';
import type { Http1Exchange } from './http/http1.ts';
import type { PodGuard } from './pod-guard.ts';

/** Returns false for a request that is meant for the program. */
export function answerAgent(proxy: ProxyState, log: UseLog, guard: PodGuard, exchange: Http1Exchange): boolean {
  const { response } = exchange;
  const { headers } = response.req;
  if (guard.rejectMisdirected(response)) return true;
  if (USES_HEADER in headers)
    guard.answer(response, (question) => log.answer(question, proxy.tokens.accepted, proxy.target?.token));
  else if (POD_HEADERS.started in headers)
    response.writeHead(proxy.hasServed ? 200 : 503, { Connection: 'close', 'Cache-Control': 'no-store' }).end();
  else if (proxy.answersProbes && headers['user-agent']?.startsWith(PROBE_AGENT)) answerProbe(proxy, log, exchange);
  else return false;
  return true;
}

function answerProbe({ tokens, target }: ProxyState, log: UseLog, exchange: Http1Exchange): void {
  const { url, rawHeaders: headers, carrier, response } = exchange;
  const version = findMisplaced({ url, headers }, tokens, literal)?.proof.version;
  if (version !== undefined)
    log.count(version, plainAddress(carrier.remoteAddress ?? 'unknown'), response.req.headers['user-agent'] ?? '');
  if (!tokens.accepts(version)) exchange.fail(401);
  else if (target === undefined) exchange.fail(503);
  else response.end();
}
