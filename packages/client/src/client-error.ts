/** Failures that the client detects itself, each with its next step. */
const hints = {
  invalid_url: 'Use https://HOST:PORT with the address from `rollcall hub start --operators`.',
  file_unusable: 'Check the path, permissions and content of the file.',
  unreachable: 'Check the address, and that the hub or agent is running.',
  hub_untrusted: 'The token was not sent. Check the address, and copy hub-root.json from the hub’s data directory.',
  unauthenticated: 'Create a token with `rollcall operator add NAME --role control-plane`.',
  unexpected_response: 'Check the address, and that the hub or agent is at least as new as this client.',
  sign_on_invalid: 'Get a new token. If that fails too, run `rollcall agent status` on the host.',
  sign_on_wrong_audience:
    'Get a new token for this host, from an operator that `sign_on_from` lists in the agent’s configuration.',
  sign_on_expired: 'Get a new token. If that fails too, correct the host’s clock.',
  sign_on_used: 'Get a new token. Each token can be used only once.',
} as const;

interface Failure {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  readonly status?: number;
  readonly details?: Readonly<Record<string, unknown>>;
}

export class ClientError extends Error {
  override readonly name = 'ClientError';
  /** A stable code from the hub, the agent or the client. */
  readonly code: string;
  readonly hint: string;
  /** The HTTP status of an error response. */
  readonly status: number | undefined;
  readonly details: Readonly<Record<string, unknown>>;

  constructor({ code, message, hint, status, details = {} }: Failure) {
    super(message);
    this.code = code;
    this.hint = hint;
    this.status = status;
    this.details = details;
  }
}

export function failure(code: keyof typeof hints, message: string, status?: number): ClientError {
  return new ClientError({ code, message, hint: hints[code], ...(status === undefined ? {} : { status }) });
}

/** The hub sends RFC 9457 documents. The agent sends a code with a list of problems. */
interface ErrorBody extends Partial<Pick<Failure, 'code' | 'hint' | 'details'>> {
  readonly title?: string;
  readonly problems?: readonly string[];
}

export function errorOfResponse(status: number, body: ErrorBody): ClientError {
  if (status === 401) return failure('unauthenticated', 'The token was refused.', status);
  const { code, title = code, hint = '', details = {}, problems = [] } = body;
  if (code === undefined) return failure('unexpected_response', `Unexpected HTTP status ${status}.`, status);
  return new ClientError({ code, message: [title, ...problems].join(' '), hint, status, details });
}
