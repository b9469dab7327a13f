/** Asks a process of the program whether it has started, knows its token, and refuses a wrong one. */
import { randomBytes } from 'node:crypto';
import type { Presentation } from '../../places/place.ts';
import type { Search } from '../../places/search.ts';
import { pairsOf, withOrigin } from '../../proxy/headers.ts';
import { isRefusal, isSuccess, refusesWrongToken } from '../../proxy/program-answers.ts';
import { askHttp1, askHttp2, askRepeatedly, type Question } from './http/ask.ts';

export interface Examined {
  /** With the token, where a GET can have it. */
  readonly status: number;
  readonly ask: typeof askHttp1;
  readonly needsHttp2: boolean;
}

const GRPC_METHOD = /^\/\w+(?:\.\w+)+\/\w+$/;

/** An address that is reserved for documentation, so no program trusts it. */
const STRANGER = Object.fromEntries(
  pairsOf(withOrigin([], { address: '192.0.2.1', isEncrypted: false, isRelayed: false })),
);

/** Random, so that no program can have it. It also passes for an HMAC. */
export const WRONG_TOKEN: string = randomBytes(32).toString('hex');

/** `undefined` without an answer. */
export async function examine(question: Question, ways: readonly Presentation[]): Promise<Examined | undefined> {
  let found = { ask: askHttp1, needsHttp2: false };
  const status = await askRepeatedly(async () => {
    const first = await askEachWay(askHttp1, question, ways);
    // One port can have both, with its methods only in HTTP/2.
    const second =
      first === undefined || GRPC_METHOD.test(question.path) ? await askEachWay(askHttp2, question, ways) : undefined;
    found = {
      ask: second === undefined ? askHttp1 : askHttp2,
      needsHttp2: first === undefined && second !== undefined,
    };
    return second ?? first;
  });
  return status === undefined ? undefined : { status, ...found };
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

/** Says which request of a stranger the program has not refused, if any. */
export async function findOpening(
  question: Question,
  search: Search,
  { status, ask }: Examined,
): Promise<string | undefined> {
  for (const way of search.presentWrong(WRONG_TOKEN)) {
    const answer = await ask({ ...question, ...way, headers: { ...way.headers, ...STRANGER } });
    if (answer !== undefined && answer !== 503 && refusesWrongToken(answer, search.isPassive ? undefined : status))
      continue;
    const how = (way.headers ?? way.query) ? 'with a wrong token' : 'without a token';
    return `${how}, ${question.path.replace(/\?.*/, '')} at ${question.to.text} got ${answer ?? 'no answer'}`;
  }
  return undefined;
}

/** For a path that refuses wrong tokens. Some programs take one token from their environment, and another from a file. */
export async function acceptsAny(
  question: Question,
  ways: readonly Presentation[],
  { ask }: Examined,
): Promise<boolean> {
  for (const way of ways)
    if (isSuccess((await ask({ ...question, ...way, headers: { ...way.headers, ...STRANGER } })) ?? 500)) return true;
  return false;
}
