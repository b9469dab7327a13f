/** The part of a front that knows tokens: which one the server gets, and what the agent learns through the run file. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Claim } from '@rollcall/core/internal/run';
import type { FrontPlan } from '../../divert/messages.ts';
import { Search } from '../../places/search.ts';
import type { Token, Tokens } from '../../plan.ts';
import { Claims } from '../files/claim-locks.ts';
import { readTokens } from '../files/usable-files.ts';
import type { Question } from '../front/http/ask.ts';
import { type FoundVersion, findVersion } from './find-version.ts';

/** After a reload, old and new workers answer side by side for a moment. */
const RELOAD_ROUNDS = 10;
const ROUND_MS = 50;
/** Requests are held meanwhile, and the agent takes a reload without a proof for ignored. So a slow server gets fewer rounds. */
const SLOW = { rounds: 3, ms: 3_000 } as const;

export class TokenCheck {
  tokens: Tokens | undefined;
  readonly #plan: NonNullable<FrontPlan['check']>;
  readonly #search: Search;
  #claims: Claims | undefined;
  /** The server keeps it when the token file has dropped it. */
  #last: Token | undefined;

  constructor(plan: NonNullable<FrontPlan['check']>) {
    this.#plan = plan;
    this.#search = new Search(plan.places);
  }

  isDisabled(version: number | undefined): boolean {
    return version !== undefined && this.tokens?.accept.every((token) => token.version !== version) === true;
  }

  /** An unreadable file leaves the last tokens valid. */
  read(): Tokens | undefined {
    this.tokens = readTokens(this.#plan) ?? this.tokens;
    return this.tokens;
  }

  claim(claims: readonly Claim[]): void {
    this.#claims ??= new Claims(this.#plan.path);
    this.#claims.set(claims);
  }

  /** `told` is the version that the server should have. After a reload, nothing else will do. */
  async find(question: Question, told: number | undefined, isReload: boolean): Promise<FoundVersion | undefined> {
    const { accept = [], send } = this.read() ?? {};
    const known = this.#last && this.isDisabled(this.#last.version) ? [...accept, this.#last] : accept;
    const likely = [told, send].map((wanted) => known.find(({ version }) => version === wanted)).find(Boolean);
    if (likely === undefined) return undefined;
    const ask = () =>
      findVersion(
        question,
        this.#search,
        likely,
        known.filter((other) => other !== likely),
      );
    let found = await ask();
    const firstMs = performance.now();
    for (let round = 1; isReload; round += 1) {
      if (found?.isProven !== true || found.token.version !== told) return undefined;
      if (round === RELOAD_ROUNDS || (round >= SLOW.rounds && performance.now() - firstMs >= SLOW.ms)) break;
      found = await sleep(ROUND_MS).then(ask);
    }
    this.#last = found?.token ?? this.#last;
    return found;
  }
}
