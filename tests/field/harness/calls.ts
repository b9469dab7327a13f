/** Single requests to a program behind a front. None is retried. */
import { createHmac } from 'node:crypto';

export interface Caller {
  /** Its user agent. */
  readonly name: string;
  /** The program's address and port. */
  readonly target: string;
  readonly secret: string;
  /** It ends its connection after this call. */
  readonly hangsUp?: boolean;
}

/** Resolves with the answer if the program did the work. */
export type Call = (caller: Caller) => Promise<string>;

/** The credential was refused, as opposed to any other failure. */
export class Refused extends Error {}

export interface HttpRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Matches the headers and body of an answer that only the program can give. */
  readonly expects: RegExp;
  /** Matches the body with which the program refuses a credential, if its status does not say so. */
  readonly refusal?: RegExp;
}

/** Longer than Rollcall holds a request. */
export const GIVE_UP_MS = 120_000;

/** Returns the headers on one line, and then the body. Connections are reused. */
export async function send({ name, target, hangsUp }: Caller, path: string, request: HttpRequest): Promise<string> {
  const { body = null, method = body === null ? 'GET' : 'POST', headers, expects, refusal } = request;
  const response = await fetch(`http://${target}${path}`, {
    method,
    body,
    headers: {
      'user-agent': name,
      ...(hangsUp && { connection: 'close' }),
      ...(body !== null && { 'content-type': 'application/json' }),
      ...headers,
    },
    redirect: 'manual',
    signal: AbortSignal.timeout(GIVE_UP_MS),
  });
  const text = await response.text();
  const answer = `${[...response.headers].map((header) => header.join(': ')).join(', ')}\n${text}`;
  if (response.ok && expects.test(answer)) return answer;
  const problem = `status ${response.status}: ${text.slice(0, 200)}`;
  const isRefused = [401, 403].includes(response.status) || response.headers.get('location')?.startsWith('/login?');
  throw isRefused || refusal?.test(text) ? new Refused(problem) : new Error(problem);
}

export function bearer(token: string): Record<string, string> {
  return { authorization: `Bearer ${token}` };
}

/** HS256, valid for five minutes. */
export function signJwt(claims: object, key: string): string {
  const parts = [
    { alg: 'HS256', typ: 'JWT' },
    { ...claims, exp: Math.floor(Date.now() / 1_000) + 300 },
  ];
  const content = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${content}.${createHmac('sha256', key).update(content).digest('base64url')}`;
}
