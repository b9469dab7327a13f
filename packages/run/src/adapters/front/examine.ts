/** Asks a process of the program whether it has started, knows its token, and refuses a wrong one. */
import { randomBytes } from 'node:crypto';
import type { Presentation } from '../../places/place.ts';
import type { Search } from '../../places/search.ts';
import { pairsOf, withOrigin } from '../../proxy/headers.ts';
import { isRefusal, refusesWrongToken } from '../../proxy/program-answers.ts';
import { askHttp1, askHttp2, askRepeatedly, type Question } from './http/ask.ts';

export interface Examined {
  /** With the token, where a GET can have it. */
  readonly status: number;
  readonly needsHttp2: boolean;
}

/** An address that is reserved for documentation, so no program trusts it. */
const STRANGER = Object.fromEntries(
  pairsOf(withOrigin([], { address: '192.0.2.1', isEncrypted: false, isRelayed: false })),
);

/** Random, so that no program can have it. It also passes for an HMAC. */
export const WRONG_TOKEN: string = randomBytes(32).toString('hex');

/** `undefined` without an answer. */
export async function examine(question: Question, ways: readonly Presentation[]): Promise<Examined | undefined> {
  let needsHttp2 = false;
  const status = await askRepeatedly(async () => {
    const first = await askEachWay(askHttp1, question, ways);
    const answer = first ?? (await askEachWay(askHttp2, question, ways));
    needsHttp2 = first === undefined && answer !== undefined;
    return answer;
  });
  return status === undefined ? undefined : { status, needsHttp2 };
}

async function askEachWay(
  ask: typeof askHttp1,
  question: Question,
  [best, ...others]: readonly Presentation[],
): Promise<number | undefined> {
  const status = await ask({ ...question, ...best });
  if (status === undefined || !isRefusal(status)) return status;
  // Without the token, a refusal shows only that the program answers.
  if (best === undefined) return 400;
  for (const way of others) {
    const other = await ask({ ...question, ...way });
    if (other !== undefined && (other < 400 || other === 404)) return other;
  }
  return status;
}

/** Whether the program would refuse a stranger who comes through a shared port. `undefined` without an answer. */
export async function isGuarded(
  question: Question,
  search: Search,
  { status, needsHttp2 }: Examined,
): Promise<boolean | undefined> {
  const withToken = search.present('').length > 0 ? status : undefined;
  for (const way of search.presentWrong(WRONG_TOKEN)) {
    const wrong = await (needsHttp2 ? askHttp2 : askHttp1)({
      ...question,
      ...way,
      headers: { ...way.headers, ...STRANGER },
    });
    if (wrong === undefined || wrong === 503) return undefined;
    if (!refusesWrongToken(wrong, withToken)) return false;
  }
  return true;
}
