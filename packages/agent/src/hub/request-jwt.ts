/** Gets one JWT-SVID from the hub, with a proof of the host key. */
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import type { CsrUse } from '@rollcall/core/keys';
import type { Transport, TransportRequest } from '@rollcall/core/ports';
import { answerChallenge } from '@rollcall/core/seal';
import { type JwtAnswer, routes } from '@rollcall/protocol';
import { JWT_MAX_CHARACTERS } from '@rollcall/x509';
import type { AgentState } from '../state/agent-state.ts';
import { describeAnswer } from './failures.ts';
import { parseChallengeAnswer } from './hub-answers.ts';
import { answerRequest, challengeRequest } from './hub-requests.ts';

const jwtAnswer = decode.object({ token: decode.text(JWT_MAX_CHARACTERS), lifetimeMs: decode.integer() });

export async function requestJwt(
  transport: Transport,
  state: AgentState,
  asked: { readonly use: CsrUse; readonly audience: string },
  signal: AbortSignal,
): Promise<JwtAnswer> {
  const ask = async (request: TransportRequest) => {
    const response = await transport.request(request, signal);
    if (response.status !== 200) throw new RollcallError('jwt_svid_unavailable', { cause: describeAnswer(response) });
    return response.body;
  };
  const { host, hostKeys } = state.durable;
  const challenge = parseChallengeAnswer(await ask(challengeRequest(state, 'jwt')));
  const { id, answer } = answerChallenge(challenge, { host, hostKeys, subject: { purpose: 'jwt', ...asked } });
  const body = { host, id: encodeBase64url(id), answer: encodeBase64url(answer), ...asked };
  const response = await ask(answerRequest(state, routes.issueJwt.path, body));
  const { token, lifetimeMs } = jwtAnswer(parseJson(response), 'answer');
  // Programs copy the token into a header.
  if (!/^[\w-]+\.[\w-]+\.[\w-]+$/.test(token)) throw new RollcallError('hub_answer_unusable', { reason: 'token' });
  return { token, lifetimeMs };
}
