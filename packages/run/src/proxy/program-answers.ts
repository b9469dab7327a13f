/**
 * Tells from the statuses of one run of a program whether it knows its token. One refusal proves little, because a
 * program may have logins and permissions of its own.
 */
export interface ProgramAnswers {
  /** The answer to the request that tested whether the program had started. */
  readonly readyStatus: number;
  readonly routes: Map<string, { passed: number; unauthorized: number; forbidden: number }>;
  hasPassed: boolean;
  /** The program has refused a request, and accepted the same one with the token of its previous run. */
  hasKeptToken?: boolean;
}

/** `doubtful`: the program has only refused so far. `worse`: it refuses what its previous run accepted. */
export type AnswerVerdict = 'fine' | 'doubtful' | 'worse';

const MAX_ROUTES = 256;
const ROUTE_CHARACTERS = 128;
const REFUSALS = 3;

/** Requests that differ only in ids or in the query have the same route. */
export function routeOf(method: string, url: string): string {
  const queryAt = url.indexOf('?');
  const path = url.slice(0, queryAt === -1 ? ROUTE_CHARACTERS : Math.min(queryAt, ROUTE_CHARACTERS));
  return `${method} ${/\d/.test(path) ? path.replace(/\/[^/\d]*\d[^/]*/g, '/*') : path}`;
}

export function recordAnswer(answers: ProgramAnswers, route: string, status: number): void {
  if (status >= 400 && !isRefusal(status)) return;
  answers.hasPassed ||= status < 400;
  const counts = answers.routes.get(route) ?? { passed: 0, unauthorized: 0, forbidden: 0 };
  if (answers.routes.size < MAX_ROUTES) answers.routes.set(route, counts);
  if (status < 400) counts.passed += 1;
  else counts[status === 401 ? 'unauthorized' : 'forbidden'] += 1;
}

export function evaluateAnswers(now: ProgramAnswers, before: ProgramAnswers | undefined): AnswerVerdict {
  if (before !== undefined && isWorse(now, before)) return 'worse';
  if (now.hasKeptToken === true) return 'doubtful';
  return !now.hasPassed && (now.routes.size > 0 || now.readyStatus === 401) ? 'doubtful' : 'fine';
}

function isWorse(now: ProgramAnswers, before: ProgramAnswers): boolean {
  if (now.hasKeptToken === true) return true;
  if (isRefusal(now.readyStatus) && !isRefusal(before.readyStatus) && before.readyStatus < 500) return true;
  let unexpected = 0;
  for (const [route, { passed, unauthorized, forbidden }] of now.routes) {
    const earlier = before.routes.get(route);
    const refusals = unauthorized + (now.hasPassed ? 0 : forbidden);
    // A route that refused some requests before the switch may do so for reasons of its own.
    if (passed > 0 || (earlier !== undefined && earlier.unauthorized + earlier.forbidden > 0)) continue;
    if (earlier !== undefined && refusals >= REFUSALS) return true;
    unexpected += refusals;
  }
  return !now.hasPassed && unexpected >= REFUSALS && evaluateAnswers(before, undefined) === 'fine';
}

export function isRefusal(status: number): boolean {
  return status === 401 || status === 403;
}

/** Leaves out redirects, which may lead to a login page. */
export function isSuccess(status: number): boolean {
  return status < 300 || status === 304;
}

/** Programs also refuse with a redirect, 400 or 500. `withToken` is `undefined` if no GET can have the token. */
export function refusesWrongToken(status: number, withToken: number | undefined): boolean {
  if (isRefusal(status)) return true;
  return withToken === undefined ? status === 400 || status === 500 : !isSuccess(status) && status !== withToken;
}
