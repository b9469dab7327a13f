/** Asks a server which version of its token it has. */
import type { Search } from '../../places/search.ts';
import type { Token } from '../../plan.ts';
import { isRefusal, isSuccess, refusesWrongToken } from '../../proxy/program-answers.ts';
import { examine, WRONG_TOKEN } from '../front/examine.ts';
import type { Question } from '../front/http/ask.ts';

export interface FoundVersion {
  readonly token: Token;
  /** The server has accepted it, and refused the others and a wrong one. */
  readonly isProven: boolean;
}

/** Resolves to `likely` unless the server refuses that and takes another, and to `undefined` without an answer. */
export async function findVersion(
  question: Question,
  search: Search,
  likely: Token,
  others: readonly Token[],
): Promise<FoundVersion | undefined> {
  const waysOf = (token: string) => search.present(token).filter(({ query }) => !query);
  // A server may log a URL, and the other versions are still valid.
  if (waysOf(likely.token).length === 0) return { token: likely, isProven: false };
  const all = [likely, ...others];
  for (const token of all) {
    const answer = await examine(question, waysOf(token.token));
    if (answer === undefined) return undefined;
    if (isRefusal(answer.status)) continue;
    let isProven = isSuccess(answer.status) || answer.status === 404;
    for (const wrong of [WRONG_TOKEN, ...all.flatMap((other) => (other === token ? [] : other.token))]) {
      const status = isProven ? (await examine(question, waysOf(wrong)))?.status : undefined;
      isProven = status !== undefined && status !== 503 && refusesWrongToken(status, answer.status);
    }
    return { token, isProven };
  }
  return { token: likely, isProven: false };
}
