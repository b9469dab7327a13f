/** Joins the event streams of successive connections into one. */
import { ClientError, failure } from './client-error.ts';
import type { Clock } from './clock.ts';
import type { HubEvent } from './messages.ts';

/** After `disconnected`, your copy of the hosts may be outdated until the next `synced`. */
export type FleetEvent = HubEvent | { readonly type: 'disconnected'; readonly error: ClientError };

const FIRST_RETRY_MS = 250;
const LONGEST_RETRY_MS = 5_000;

export async function* followEvents(
  connect: () => AsyncIterable<HubEvent>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<FleetEvent> {
  const known = new Set<string>();
  for (let retryMs = FIRST_RETRY_MS; !signal.aborted; retryMs = Math.min(retryMs * 2, LONGEST_RETRY_MS)) {
    let error = failure('unreachable', 'The hub closed the event stream.');
    try {
      for await (const event of withMissedRemovals(connect(), known)) {
        if (event.type === 'synced') retryMs = FIRST_RETRY_MS;
        yield event;
      }
    } catch (caught) {
      if (!(caught instanceof ClientError)) throw caught;
      error = caught;
    }
    if (signal.aborted) return;
    yield { type: 'disconnected', error };
    await clock.sleep(retryMs, signal);
  }
}

/** Reports `known` hosts that the new connection does not list, and updates `known`. Skips unknown event types. */
async function* withMissedRemovals(events: AsyncIterable<HubEvent>, known: Set<string>): AsyncGenerator<HubEvent> {
  const unlisted = new Set(known);
  for await (const event of events) {
    if (event.type === 'host') {
      known.add(event.host.id);
      unlisted.delete(event.host.id);
      yield event;
    } else if (event.type === 'removed') {
      known.delete(event.id);
      yield event;
    } else if (event.type === 'synced') {
      for (const id of unlisted) if (known.delete(id)) yield { type: 'removed', id };
      yield event;
    }
  }
}
