/** How the agent of a cluster asks `rollcall run` in a pod for its callers. See docs/reference/services.md. */

import { createHmac } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { callSpan } from '@rollcall/core/internal/call-time';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';

/** This header carries the agent's question, and marks the wrapper's response. */
export const USES_HEADER = 'x-rollcall-uses';
/** Agents and pods of 0.4 ignore these. */
export const POD_HEADERS = {
  /** In a probe or question: the pod that it is meant for. That pod repeats it in `reached`. */
  address: 'x-rollcall-pod',
  reached: 'x-rollcall-pod-reached',
  signature: 'x-rollcall-pod-signature',
  /** In the response to a question: what the next signature must cover, and the public keys in the pod's mount. */
  nonce: 'x-rollcall-pod-nonce',
  keys: 'x-rollcall-pod-keys',
  /** In a probe of the kubelet: asks whether the program has been ready yet. */
  started: 'x-rollcall-pod-started',
} as const;
/** The status for a request that is meant for another pod. */
export const MISDIRECTED = 421;
export const USES_PER_ANSWER = 1_000;
export const SOURCE_CHARACTERS = 64;
const MOST_VERSIONS = 64;

const word = decode.text(64);
const number = decode.integer(0);

export type PodQuestion = ReturnType<typeof podQuestion>;
const podQuestion = decode.object({
  /** From `proofOf`. One of them must belong to a token that the wrapper accepts. */
  proofs: decode.list(word, MOST_VERSIONS),
  /** Lets the wrapper answer in versions, so that the holder of one token learns nothing about another. */
  versions: decode.list(decode.object({ version: number, sha256: word }), MOST_VERSIONS),
  /** The `run` and `until` of the previous answer; empty and 0 without one. */
  run: word,
  after: number,
  /** Pods take turns to restart their programs. */
  mayRestart: decode.flag,
});

export type PodUse = ReturnType<typeof podUse>;
const podUse = decode.object({
  version: number,
  source: decode.text(SOURCE_CHARACTERS),
  userAgent: decode.text(limits.userAgentCharacters),
  count: decode.integer(),
  /** The time since the last of these requests. */
  ageMs: number,
  /** Counts from the moment of the answer. Absent before 0.6. */
  time: decode.ifValid(callSpan),
});

/** Version 0 stands for a token that the question did not name. */
export type PodAnswer = ReturnType<typeof podAnswer>;
const podAnswer = decode.object({
  /** Changes when the wrapper starts again. */
  run: word,
  until: number,
  uses: decode.list(podUse, USES_PER_ANSWER),
  accepts: decode.list(number, MOST_VERSIONS),
  /** The version of the program; 0 while it starts. */
  holds: number,
  /** The kinds of the wrapper's claims, and `more` (further uses wait), `lost` (some were dropped) or `last` (it stops). */
  flags: decode.list(word, MOST_VERSIONS),
});

export function proofOf(token: string): string {
  return createHmac('sha256', token).update('rollcall/uses/v1').digest('base64url');
}

/** Throws `malformed_json`. */
export function parseQuestion(text: string): PodQuestion {
  return podQuestion(parseJson(utf8(text)), 'question');
}

/** Throws `malformed_json`. */
export function parseAnswer(body: Uint8Array): PodAnswer {
  return podAnswer(parseJson(body), 'answer');
}
