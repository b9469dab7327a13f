import type { Problem } from '@rollcall/protocol';

type Description = Pick<Problem, 'code' | 'title' | 'hint'> & Partial<Pick<Problem, 'requestId'>>;

/** A failed request, with the hub's own explanation if there is one. */
export class HubError extends Error {
  readonly code: string;
  readonly hint: string;
  readonly requestId: string | undefined;

  constructor({ code, title, hint, requestId }: Description) {
    super(title);
    this.code = code;
    this.hint = hint;
    this.requestId = requestId;
  }
}

export const sessionEnded = new HubError({
  code: 'session_ended',
  title: 'Your session has ended.',
  hint: 'Sign in again.',
});

/** Anything but the hub's answer means that the request or its response was lost. */
export function toHubError(error: unknown): HubError {
  if (error instanceof HubError) return error;
  return new HubError({
    code: 'hub_unreachable',
    title: 'The hub did not respond.',
    hint: 'Check your network, then run `rollcall status` on the hub.',
  });
}

/** A proxy in front of the hub may respond with anything. */
export async function readHubError(response: Response): Promise<HubError> {
  if (response.headers.get('content-type')?.startsWith('application/problem+json')) {
    const { details, ...problem } = (await response.json()) as Description & Partial<Problem>;
    // The hint in the details is about this request, and the other one about its error code.
    const hint = details?.['hint'];
    return new HubError(typeof hint === 'string' ? { ...problem, hint } : problem);
  }
  if (response.status === 401) return sessionEnded;
  return new HubError({
    code: `http_${response.status}`,
    title: `The request failed with status ${response.status}.`,
    hint: 'Check the log of the hub, and of any proxy in front of it.',
  });
}
