/** Answers a restored hub that asks for the tokens that it has lost. */
import { decodeUtf8 } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import { LOST_TOKENS_PER_HEARTBEAT, openTokenRequest, sealHostTokens } from '@rollcall/core/internal/lost-tokens';
import type { JsonValue } from '@rollcall/core/json';
import type { Random } from '@rollcall/core/ports';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { DurableState } from '../state/durable-state.ts';

type Own = Pick<DurableState, 'host' | 'hostKeys' | 'hubRoot' | 'hubKeySerial' | 'assignments'>;

/** Leaves room for the rest of the heartbeat. The hub asks again for the other secrets. */
const REPLY_CHARACTERS = 8_192;

export function returnLostTokens(unverified: unknown, own: Own, random: Random): Pick<HeartbeatBody, 'lostTokens'> {
  const question = decode.object({
    secrets: decode.anyList(LOST_TOKENS_PER_HEARTBEAT),
    request: decode.map(decode.anyObject, (sealed) => ({ replyKey: openTokenRequest(own.host, sealed, own) })),
  });
  // An invalid request must not stop heartbeats. An outdated hub key already shows in the refused statements.
  const asked = decode.ifValid(question)(unverified as JsonValue, 'lostTokens');
  if (asked === undefined) return {};
  let room = REPLY_CHARACTERS;
  const lostTokens = asked.secrets.flatMap((secret) => {
    const held = typeof secret === 'string' && secret !== 'master' ? own.assignments.get(secret) : undefined;
    if (held === undefined || held.accept.length === 0 || room <= 0) return [];
    const accept = held.accept.flatMap(({ version, value }) =>
      'keys' in value ? [] : [{ version, token: decodeUtf8(value.reveal()) ?? '' }],
    );
    const reply = sealHostTokens(held, { send: held.send, accept }, asked.request.replyKey, random);
    room -= reply.length;
    return [{ secret: held.secret, reply }];
  });
  return { lostTokens };
}
