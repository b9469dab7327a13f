/** Follows the events of the Docker engine, so that the agent need not ask about idle containers. */
import { createInterface } from 'node:readline';
import type { Container } from '@rollcall/core/internal/units';
import { filterQuery, hasEngine, openEngine, readEngine } from '@rollcall/platforms/internal/docker';

interface EngineEvent {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes?: Readonly<Record<string, string>> };
}

/** Health checks and the agent's own questions cause others. */
const CHANGING = /^(?:create|start|die|stop|destroy|rename|pause|unpause|health_status|tag|untag|pull|load|import)\b/;

export class EngineEvents {
  /** By project. The empty name counts what concerns all of them. */
  readonly #counts = new Map<string, number>();
  #isFollowing = false;

  /** The result changes when a container of the project or any image does, and when the engine comes or goes. */
  changeMarker(project: string): string {
    if (!this.#isFollowing && hasEngine()) void this.#follow();
    return `${this.#counts.get('')} ${this.#counts.get(project)}`;
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true;
    try {
      const query = filterQuery({ type: ['container', 'image'] });
      const input = await openEngine(`/events?${query}`, new AbortController().signal);
      if (input === undefined) return;
      input.socket.unref();
      this.#count('');
      for await (const line of createInterface({ input })) {
        const { Type, Action, Actor } = JSON.parse(line) as EngineEvent;
        const project = Type === 'image' ? '' : Actor.Attributes?.['com.docker.compose.project'];
        if (project !== undefined && CHANGING.test(Action)) this.#count(project);
      }
    } catch {
      // The next look at the service reports an engine that does not answer.
    } finally {
      this.#isFollowing = false;
      this.#count('');
    }
  }

  #count(project: string): void {
    this.#counts.set(project, (this.#counts.get(project) ?? 0) + 1);
  }
}

/** The engine remembers only its latest events. */
export async function wasAskedToStop({ Id, State }: Container): Promise<boolean> {
  const since = Math.max(0, Date.parse(State.StartedAt)) / 1_000;
  // It reports a stop only after the end, and a signal before it.
  const query = filterQuery({ container: [Id], event: ['stop', 'kill'] });
  const events = await readEngine(`/events?since=${since}&until=${Date.now() / 1_000}&${query}`);
  return events !== undefined && events.length > 0;
}
