/**
 * Asks the hub whether this host's assignment of a secret (the versions to accept and send) is still the latest one.
 *
 * An agent that finds an unexpected value in a store, such as a secret manager, may itself be out of date. So it asks
 * before it overwrites the value. Questions travel in the `stores` field of heartbeats, and only a heartbeat that is
 * sent after a question can answer it.
 */
import { isRollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import type { RetiredToken } from '@rollcall/core/internal/stores';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import { isIdentity } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';
import { isStateConfirmed } from '../token-files/is-current.ts';

export interface HubAnswer {
  /** Whether the hub confirms that `held` is the latest assignment. */
  readonly isCurrent: boolean;
  /** The host's stored assignment when the answer was processed, or `undefined` if it has none for the secret. */
  readonly held: Pick<Assignment, 'epoch' | 'revision'> | undefined;
  /** The version that a running rotation leads to. */
  readonly target?: number;
  /** Digests of tokens that the secret no longer uses, and the key with which the digests were computed. */
  readonly retired?: { readonly key: Uint8Array; readonly tokens: readonly RetiredToken[] };
}

/**
 * Asks about `secret`, and calls `onAnswer` once the hub has answered. A new question with the same `onAnswer` replaces
 * the open one.
 */
export type AskHub = (secret: string, onAnswer: (answer: HubAnswer) => void) => void;

export interface StoreQuestions {
  readonly ask: AskHub;
  /** Adds the open questions to heartbeats. */
  readonly reports: ReportsPort;
  /** Answers the questions that the hub has received, once `state` shows that the agent has applied its response. */
  readonly update: (state: AgentState) => void;
}

interface Question {
  readonly secret: string;
  readonly onAnswer: (answer: HubAnswer) => void;
}

/** Creates the queue of questions that all stores of this agent share. */
export function createStoreQuestions(): StoreQuestions {
  const wakeup = createWakeup();
  let open: readonly Question[] = [];
  let sending: readonly Question[] = [];
  let delivered: readonly Question[] = [];
  /** Whether the agent failed to apply a new assignment. No answer would be valid then, so it sends no questions. */
  let hasRefusedDelivery = false;
  return {
    ask(secret, onAnswer) {
      // Only the first question triggers a heartbeat. If another is still open, the hub may be unreachable, and the
      // backoff between heartbeats must not be cut short.
      if (open.length === 0) wakeup.notify();
      open = [...open.filter((one) => one.onAnswer !== onAnswer), { secret, onAnswer }];
    },
    reports: {
      take() {
        wakeup.wake();
        const secrets = [...new Set(open.map(({ secret }) => secret))].slice(
          0,
          hasRefusedDelivery ? 0 : limits.storeQuestions,
        );
        sending = open.filter(({ secret }) => secrets.includes(secret));
        const stores = secrets.filter((secret) => secret !== 'master' && !isIdentity(secret));
        return stores.length === 0 ? {} : { stores };
      },
      taken() {
        delivered = sending;
      },
      news: wakeup.wait,
    },
    update(state) {
      hasRefusedDelivery = state.refused.size > 0;
      if (delivered.length === 0 || !isStateConfirmed(state)) return;
      const answered = open.filter((one) => delivered.includes(one));
      open = open.filter((one) => !answered.includes(one));
      delivered = [];
      for (const { secret, onAnswer } of answered)
        onAnswer({ ...readAnswer(state.lastAnswer?.stores, secret), held: state.durable.assignments.get(secret) });
      if (open.length > 0) wakeup.notify();
    },
  };
}

const retiredToken: decode.Decoder<RetiredToken> = decode.object({
  version: decode.integer(),
  length: decode.integer(),
  digest: decode.text(64),
  isField: decode.ifTrue,
});

const confirmation = decode.object({
  isCurrent: decode.oneOf([true]),
  target: decode.optional(decode.integer()),
  key: decode.bytes(32),
  retired: decode.list(retiredToken, limits.retiredTokens),
});

/** Extracts the answer about `secret` from a heartbeat response. A malformed answer counts as not confirmed. */
function readAnswer(json: unknown, secret: string): Omit<HubAnswer, 'held'> {
  try {
    const answers = decode.listOrEmpty(decode.anyObject, limits.storeQuestions)(json as JsonValue, 'stores');
    const answer = answers.find((item) => item['secret'] === secret);
    // For a certificate, and with a hub of release 0.3.0, the heartbeat itself is the confirmation.
    if (answer === undefined) return { isCurrent: true };
    const { key, retired, ...confirmed } = confirmation(answer, 'stores');
    return { ...confirmed, retired: { key, tokens: retired } };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return { isCurrent: false };
  }
}
