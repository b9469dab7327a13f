/** Requests at a fixed rate, each on a new connection. Nothing is retried, and a slow answer does not delay the next request. */
import { get, type OutgoingHttpHeaders } from 'node:http';

export interface Answer {
  readonly url: string;
  readonly tookMs: number;
  /** Absent for status 200. */
  readonly failure?: string;
}

/** Longer than Rollcall holds a connection. */
const GIVE_UP_MS = 120_000;

/** Sends requests while `work` runs, and returns their answers. `urlOf` gets the number of the request. */
export async function underTraffic(
  perSecond: number,
  urlOf: (number: number) => string,
  work: () => Promise<unknown>,
  headersOf: () => OutgoingHttpHeaders = () => ({}),
): Promise<Answer[]> {
  const answers: Promise<Answer>[] = [];
  const timer = setInterval(() => answers.push(request(urlOf(answers.length), headersOf())), 1_000 / perSecond);
  await work().finally(() => clearInterval(timer));
  return Promise.all(answers);
}

function request(url: string, headers: OutgoingHttpHeaders): Promise<Answer> {
  const sentMs = performance.now();
  return new Promise((resolve) => {
    const end = (failure?: string): void =>
      resolve({ url, tookMs: performance.now() - sentMs, ...(failure !== undefined && { failure }) });
    get(url, { agent: false, headers, signal: AbortSignal.timeout(GIVE_UP_MS) }, (response) => {
      response.on('error', ({ message }) => end(message));
      response.on('end', () => end(response.statusCode === 200 ? undefined : `status ${response.statusCode}`));
      response.resume();
    }).on('error', ({ message }) => end(message));
  });
}
