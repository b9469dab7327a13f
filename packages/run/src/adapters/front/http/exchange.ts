/** One request and its response, in either version of HTTP. The program gets it in the version that the caller chose. */
import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { Replaced } from '../../../places/replace.ts';
import type { Uplink } from './uplink.ts';

export const FAILURES = {
  400: 'the request is invalid',
  401: 'node token invalid',
  413: 'the body is too large to check',
  502: 'the program did not answer',
  503: 'the program is restarting',
} as const;

export type Failure = keyof typeof FAILURES;

export interface Exchange {
  readonly method: string;
  readonly url: string;
  readonly rawHeaders: readonly string[];
  /** `undefined` if the request has none. */
  readonly body: Readable | undefined;
  /** The caller's connection. */
  readonly carrier: Socket | ServerHttp2Session;
  readonly isUpgrade: boolean;
  /** It is not expected to end, like a WebSocket or an event stream. */
  readonly isStream: boolean;
  /** Nothing of the request is used up, and nothing has been answered. */
  readonly isUntouched: boolean;
  /** Answers `Expect: 100-continue` for the program. */
  askForBody(): void;
  /** May throw if the request is malformed. */
  forward(request: Replaced, uplink: Uplink, watcher: Watcher): void;
  /** Breaks off a response that has begun, so that the caller cannot take it for complete. */
  fail(status: Failure, headers?: Readonly<Record<string, string>>): void;
  /** Answers 200 without a body, in place of the program. The body of the request must have been read. */
  acknowledge(): void;
  /** Ends it as a lost connection would. */
  cut(): void;
  /** Ends the request to the program. */
  abort(): void;
  /** Tells the caller to use another connection for its next request. */
  makeLast(): void;
  /**
   * Calls `listener` as soon as the response could be sent to the caller. Only a pipelined HTTP/1 request must wait,
   * for the responses before its own. If the caller disconnects first, `listener` is never called.
   */
  whenAnswerable(listener: () => void): void;
  onEnd(listener: () => void): void;
}

export interface Watcher {
  /** A request must not have these as trailers. */
  readonly secretHeaders: readonly string[];
  /** Called when the request has a connection to the program. */
  readonly onConnect: (() => void) | undefined;
  onStatus(status: number): void;
  /** Returns true if the request will be sent again, so that this response must be dropped. */
  repeatsAfter(status: number): boolean;
  /** The connection to the program has failed. */
  onFailure(code: string | undefined): void;
}
