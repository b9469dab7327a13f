/** Sends a signed question to the wrapper or relay of one pod. To any other program, it is a probe without a token. */
import type { KeyObject } from 'node:crypto';
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { RollcallError } from '@rollcall/core/errors';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import type { ServiceConfig } from '@rollcall/protocol';
import {
  POD_HEADERS,
  type PodQuestion,
  parseAnswer,
  publicKeyOf,
  signQuestion,
  USES_HEADER,
} from '@rollcall/run/internal/pods';
import type { Endpoint } from '../../kubernetes/endpoints.ts';
import { type PodResponse, reachPod } from '../../kubernetes/reach-pod.ts';
import type { PodReply } from '../../services/wrapped-pods.ts';
import { hasSidecar } from './has-sidecar.ts';

export type AskedPod = Pick<ServiceConfig, 'probeUrl' | 'probeMethod'> & Pick<Endpoint, 'address' | 'port'>;

export interface Asked {
  readonly reply: PodReply;
  /** For the next question. */
  readonly nonce: string;
  /** The pod checks signatures, and its mount does not have this key. */
  readonly lacksKey: boolean;
}

interface Response extends PodResponse {
  /** Only from a wrapper or relay. */
  readonly body: Uint8Array | undefined;
}

const ASK_MS = 2_000;
const ANSWER_BYTES = 2_097_152;
/** The first may only fetch the nonce, and another agent may use that up. */
const ATTEMPTS = 3;

export async function askPod(pod: AskedPod, key: KeyObject, asked: PodQuestion, lastNonce = ''): Promise<Asked> {
  const question = JSON.stringify(asked);
  const signal = AbortSignal.timeout(ASK_MS);
  for (let [count, signed] = [0, lastNonce]; count < ATTEMPTS; count += 1) {
    const signature = signQuestion(key, { address: pod.address, nonce: signed, question });
    const { status, headers, body } = await reachPod(pod, {
      send: (to) => send(pod, { ...to, [USES_HEADER]: question, [POD_HEADERS.signature]: signature }, signal),
      isUsable: isFromProgram,
      hasSidecar: () => hasSidecar(pod.probeUrl),
    });
    const nonce = String(headers[POD_HEADERS.nonce] ?? '');
    const lacksKey = nonce !== '' && !headers[POD_HEADERS.keys]?.includes(publicKeyOf(key));
    if (body === undefined && isFromProgram({ status })) return { reply: 'unwrapped', nonce, lacksKey };
    if (body !== undefined && status === 200) return { reply: parseAnswer(body), nonce, lacksKey };
    if (nonce === signed && lacksKey) return { reply: 'refused', nonce, lacksKey };
    if (nonce === signed) break;
    signed = nonce;
  }
  throw new RollcallError('verifier_answer_unusable');
}

function isFromProgram({ status }: Pick<Response, 'status'>): boolean {
  return status < 502;
}

function send(pod: AskedPod, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Response> {
  const url = new URL(pod.probeUrl);
  const sent = (url.protocol === 'https:' ? tlsRequest : plainRequest)(url, {
    hostname: pod.address,
    port: pod.port,
    method: pod.probeMethod === 'HEAD' ? 'GET' : pod.probeMethod,
    agent: false,
    headers: { Host: url.host, 'user-agent': 'rollcall-probe/uses', ...headers },
  });
  const read = async (response: IncomingMessage): Promise<Response> => ({
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: USES_HEADER in response.headers ? (await readAnswer(response, ANSWER_BYTES)).body : undefined,
  });
  return exchange(sent, { signal, read }).finally(() => sent.destroy());
}
