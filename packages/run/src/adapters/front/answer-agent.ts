/** In a pod, the cluster's agent comes to the proxy's own port. */
import { plainAddress } from '@rollcall/protocol/internal/network';
import { findMisplaced } from '../../places/misplaced.ts';
import { literal } from '../../places/place.ts';
import { parseQuestion, USES_HEADER } from '../../proxy/pod-messages.ts';
import type { UseLog } from '../../proxy/use-log.ts';
import { attempt } from '../files/usable-files.ts';
import { PROBE_AGENT } from './admission.ts';
import type { ProxyState } from './call.ts';
import type { Http1Exchange } from './http/http1.ts';

/** Returns false for a request that is meant for the program. */
export function answerAgent(proxy: ProxyState, log: UseLog, exchange: Http1Exchange): boolean {
  const { headers } = exchange.response.req;
  if (USES_HEADER in headers) answerQuestion(proxy, log, exchange);
  else if (proxy.answersProbes && headers['user-agent']?.startsWith(PROBE_AGENT)) answerProbe(proxy, log, exchange);
  else return false;
  return true;
}

function answerQuestion({ tokens, target }: ProxyState, log: UseLog, exchange: Http1Exchange): void {
  const { response } = exchange;
  const { headers } = response.req;
  // The agent connects directly. A caller from outside, through an ingress, must not see the list of callers.
  const question = headers['x-forwarded-for'] ? undefined : attempt(() => parseQuestion(String(headers[USES_HEADER])));
  const answer = question && log.answer(question, tokens.accepted, target?.token);
  exchange.makeLast();
  response.setHeader(USES_HEADER, '1').setHeader('Cache-Control', 'no-store');
  if (answer === undefined) exchange.fail(401);
  else response.setHeader('Content-Type', 'application/json').end(JSON.stringify(answer));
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
