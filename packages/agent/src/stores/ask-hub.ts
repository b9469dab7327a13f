/**
 * An agent that finds an unexpected value in a store may be the one that is behind. So it asks the hub, and only a
 * heartbeat that leaves after the question can answer it.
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
  /** The hub has no doubt that `held` is the latest assignment. */
  readonly isCurrent: boolean;
  readonly held: Pick<Assignment, 'epoch' | 'revision'> | undefined;
  /** The version that a running rotation leads to. */
  readonly target?: number;
  readonly retired?: { readonly key: Uint8Array; readonly tokens: readonly RetiredToken[] };
}

/** A new question with the same `onAnswer` replaces the open one. */
export type AskHub = (secret: string, onAnswer: (answer: HubAnswer) => void) => void;

export interface StoreQuestions {
  readonly ask: AskHub;
  readonly reports: ReportsPort;
  readonly update: (state: AgentState) => void;
}

interface Question {
  readonly secret: string;
  readonly onAnswer: (answer: HubAnswer) => void;
}

export function createStoreQuestions(): StoreQuestions {
  const wakeup = createWakeup();
  let open: readonly Question[] = [];
  let sending: readonly Question[] = [];
  let delivered: readonly Question[] = [];
  /** No answer counts while the agent cannot apply a delivery, so the hub is spared the work. */
  let isStuck = false;
  return {
    ask(secret, onAnswer) {
      // An open question means that the hub is away, and the backoff must hold.
      if (open.length === 0) wakeup.notify();
      open = [...open.filter((one) => one.onAnswer !== onAnswer), { secret, onAnswer }];
    },
    reports: {
      take() {
        wakeup.wake();
        const secrets = [...new Set(open.map(({ secret }) => secret))].slice(0, isStuck ? 0 : limits.storeQuestions);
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
      isStuck = state.refused.size > 0;
      if (delivered.length === 0 || !isStateConfirmed(state)) return;
      const answered = open.filter((one) => delivered.includes(one));
      [open, delivered] = [open.filter((one) => !answered.includes(one)), []];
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
