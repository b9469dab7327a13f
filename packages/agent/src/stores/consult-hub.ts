/** Keeps the hub's answer about one finding in a store, so that an unchanged finding causes no further questions. */
import type { StoredSecret } from '@rollcall/platforms/secret-store';
import type { TokenFilePorts } from '../token-files/run-token-files.ts';
import type { HubAnswer } from './ask-hub.ts';
import { findRetired } from './find-retired.ts';
import { type Advice, nameOf } from './plan-store.ts';
import type { KnownContent, WantedContent } from './store-content.ts';
import type { StorePorts } from './store-ports.ts';

/** Longer than the longest pause between two attempts. */
const ANSWER_VALID_MS = 90_000;
/** How long the agent waits for the hub's answer before it reports a problem. */
const PATIENCE_MS = 15_000;
const ASK_AGAIN_MS = 20_000;

export interface Consultation {
  about(secret: string, wanted: WantedContent, found: StoredSecret): Advice;
  /** The next call of `about` asks again. */
  forget(): void;
}

export function consultHub({ clock, askHub }: Pick<TokenFilePorts & StorePorts, 'clock' | 'askHub'>): Consultation {
  let asked: { readonly subject: string; readonly atMs: number } | undefined;
  let heard: { readonly answer: HubAnswer; readonly atMs: number; retired?: readonly KnownContent[] } | undefined;
  const onAnswer = (answer: HubAnswer): void => {
    heard = { answer, atMs: clock.monotonic() };
  };
  const ask = (secret: string): void => {
    heard = undefined;
    askHub(secret, onAnswer);
  };
  return {
    about(secret, wanted, found) {
      const nowMs = clock.monotonic();
      const subject = `${wanted.stamp} ${nameOf(found)}`;
      if (asked?.subject !== subject) {
        asked = { subject, atMs: nowMs };
        ask(secret);
      }
      if (heard === undefined || !confirms(heard.answer, wanted)) {
        if (heard !== undefined && nowMs - heard.atMs >= ASK_AGAIN_MS) ask(secret);
        return { state: nowMs - asked.atMs < PATIENCE_MS ? 'asking' : 'unconfirmed', retired: [] };
      }
      heard.retired ??= findRetired(wanted, found.entries, heard.answer.retired);
      const state = nowMs - heard.atMs < ANSWER_VALID_MS ? 'confirmed' : 'expired';
      const { answer, retired } = heard;
      // An older replica or a replayed response names no retired versions, so the value would stay unknown for good.
      if (answer.retired === undefined && nowMs - heard.atMs >= ASK_AGAIN_MS) askHub(secret, onAnswer);
      return { state, target: answer.target, retired };
    },
    forget() {
      asked = undefined;
    },
  };
}

/** The response may have brought a later assignment than the one that the attempt began with. */
function confirms({ isCurrent, held }: HubAnswer, { epoch, revision }: WantedContent): boolean {
  return isCurrent && (held === undefined || (held.epoch === epoch && held.revision === revision));
}
