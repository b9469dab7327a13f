/** Writes the head of a request of HTTP/1.1 whose body, if any, has a `Content-Length`. */
import { isWritable } from './headers.ts';

export interface FormattedHead {
  /** In Latin-1. */
  readonly text: string;
  readonly bodyBytes: number;
  /** A faulty server could leave bytes of this exchange on the connection, so no request may follow it there. */
  readonly isLast: boolean;
}

const EXPECTS_BODY: ReadonlySet<string> = new Set(['PUT', 'POST', 'PATCH', 'QUERY', 'PROPFIND', 'PROPPATCH']);

/** `headers` must lack those of the connection. Throws if the target or a header is invalid, or `Host` is repeated. */
export function formatHead(method: string, url: string, headers: readonly string[], usualHost: string): FormattedHead {
  let lines = '';
  let hosts = 0;
  let length: number | undefined;
  for (let at = 0; at < headers.length; at += 2) {
    const name = (headers[at] as string).toLowerCase();
    if (name === 'host') hosts += 1;
    else if (name === 'content-length') length = Number(headers[at + 1]);
    lines += `${headers[at]}: ${headers[at + 1]}\r\n`;
  }
  if (hosts > 1 || !/^[!-\xff]+$/.test(url) || !isWritable(headers)) throw new Error('the request is malformed');
  const expectsBody = EXPECTS_BODY.has(method);
  // HTTP/1.0 needs no Host.
  if (hosts === 0) lines = `Host: ${usualHost}\r\n${lines}`;
  if (length === undefined && expectsBody) lines += 'Content-Length: 0\r\n';
  return {
    text: `${method} ${url} HTTP/1.1\r\n${lines}Connection: ${method === 'HEAD' ? 'close' : 'keep-alive'}\r\n\r\n`,
    bodyBytes: length ?? 0,
    isLast: method === 'HEAD' || (length !== undefined && !expectsBody),
  };
}
