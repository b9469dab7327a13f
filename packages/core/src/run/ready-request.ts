/** The value of `--ready-path`: a path, optionally after a method, as in `POST /report`. */

export interface ReadyRequest {
  readonly method: string;
  readonly path: string;
}

/** The methods other than GET that the flag accepts. The request has no body. */
export const READY_METHODS: readonly string[] = ['POST', 'PUT', 'PATCH'];

/** Splits the value into its method and its path. Without a known method, the request is a GET for the whole value. */
export function parseReadyRequest(value: string): ReadyRequest {
  const method = READY_METHODS.find((one) => value.startsWith(`${one} `));
  return method === undefined ? { method: 'GET', path: value } : { method, path: value.slice(method.length + 1) };
}
