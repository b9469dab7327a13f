/** Varies how hosts show their versions of shared tokens. */
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import type { TransportRequest } from '@rollcall/core/ports';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { World } from '../world.ts';
import { readJson } from './exchange.ts';

/** Its `proofs` never arrive. The hub then answers as in release 0.3.0, and the agent sends values, like those of that release. */
const SENDS_VALUES = 'agent-1';

export function alterProofs(world: World, host: string, request: TransportRequest): TransportRequest {
  const { tokens, knobs, coverage, faultsStopped } = world;
  if (tokens === undefined || request.path !== '/v1/heartbeat' || request.body === undefined) return request;
  const { proofs = [], ...rest } = readJson(request.body) as HeartbeatBody;
  if (host === SENDS_VALUES) return { ...request, body: utf8(JSON.stringify(rest)) };
  if (faultsStopped || proofs.length === 0 || !tokens.dice.chance(knobs.doubled)) return request;
  coverage.note('a host sent a wrong proof');
  const wrong = proofs.map((proof) => ({ ...proof, digest: encodeHex(tokens.dice.bytes(32)) }));
  const { report: _report, ...withoutDigest } = request;
  return { ...withoutDigest, body: utf8(JSON.stringify({ ...rest, proofs: wrong })) };
}
