import { shortestDeadlineMs } from '@rollcall/core/rotation';
import type { Actor } from '../audit/audit.ts';
import type { Basics } from '../hub.ts';
import type { IssuerRecord } from '../secrets/issued-login/issuer-record.ts';
import type { StartInput } from '../secrets/rotation/rotator.ts';

interface ValueRequest {
  readonly id: string;
  readonly input: StartInput;
  readonly actor: Actor;
}

type OldRecord = IssuerRecord & { readonly request?: ValueRequest };

/** Time for the transaction that starts the rotation. */
const START_MARGIN_MS = 5_000;

/** Moves a deadline that has come too near for a start. */
export function findValueRequest(
  { clock, settings }: Basics,
  record: OldRecord | undefined,
): (ValueRequest & { readonly isLeak: boolean }) | undefined {
  const request = record?.request;
  if (request === undefined) return undefined;
  const { input } = request;
  const earliestMs = clock.now() + shortestDeadlineMs(settings.heartbeatMs) + START_MARGIN_MS;
  const deadlineMs = input.deadlineMs === null ? null : Math.max(input.deadlineMs, earliestMs);
  return { ...request, input: { ...input, deadlineMs }, isLeak: input.reason === 'leak' };
}

export function withoutValueRequest({ request: _request, ...record }: OldRecord): IssuerRecord {
  return record;
}
