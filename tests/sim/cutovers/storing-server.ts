/** A server that stores its one value itself, and the processes of its set command. The server runs outside the fleet, and never fails. */
import { SET_COMMAND_TIMEOUT_MS, type SetCommandPorts } from '@rollcall/agent/internal/simulator';
import { Violation } from '../engine/scheduler.ts';
import type { World } from '../world.ts';

export const MISBEHAVIORS = [
  'is slow',
  'fails',
  'takes effect after its exit',
  'times out',
  'times out and takes effect late',
] as const;

type Behavior = 'works' | (typeof MISBEHAVIORS)[number];
type Outcome = Awaited<ReturnType<SetCommandPorts['run']>>;

interface Course {
  readonly outcome: Outcome;
  readonly runsMs: number;
  /** Absent if the command does not change the server. */
  readonly effectAfterMs?: number;
}

export class StoringServer {
  value = '';
  /** Each version that a set command has made the server accept. */
  readonly setVersions: Set<number | undefined> = new Set();
  /** A set command fails with this version. */
  rejectedVersion: number | undefined;
  /** What the next commands do. All later ones work. */
  readonly misbehaviors: Behavior[] = [];
  /** The ids of the commands that are running. They survive a crash of the agent. */
  readonly #running = new Set<string>();
  #pendingEffects = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get version(): number | undefined {
    return this.#versionOf(this.value);
  }

  /** No command is running, or can still take effect. */
  get isIdle(): boolean {
    return this.#running.size === 0 && this.#pendingEffects === 0;
  }

  /** Call when the host of the commands loses power. The server still applies what it has received. */
  killCommands(): void {
    this.#running.clear();
  }

  ports(): Pick<SetCommandPorts, 'run' | 'hasExited'> {
    const { scheduler, dice } = this.#world;
    return {
      run: async ({ id, value, oldValue }) => {
        await scheduler.park('starts a set command', dice.below(50));
        const { outcome, runsMs } = this.#start(id, value, oldValue);
        await scheduler.park('awaits a set command', runsMs + 1);
        return outcome;
      },
      hasExited: async (id) => {
        await scheduler.park('observes a set command', dice.below(20));
        return !this.#running.has(id);
      },
    };
  }

  #start(id: string, value: string, oldValue: string): Course {
    const world = this.#world;
    if (this.#running.size > 0)
      world.fail(new Violation('one set command', 'a set command starts while another one is running'));
    // The command logs in with the old value.
    const isRefused = oldValue !== this.value || this.#versionOf(value) === this.rejectedVersion;
    const behavior = isRefused ? 'fails' : (this.misbehaviors.shift() ?? 'works');
    world.record(`the set command from ${this.#versionOf(oldValue)} to ${this.#versionOf(value)} ${behavior}`);
    world.coverage.note(`a set command ${behavior}`);
    const course = this.#drawCourse(behavior);
    this.#running.add(id);
    world.scheduler.after(course.runsMs, 'a set command exits', () => this.#running.delete(id));
    if (course.effectAfterMs === undefined) return course;
    this.#pendingEffects += 1;
    world.scheduler.after(course.effectAfterMs, 'a set command takes effect', () => {
      this.#pendingEffects -= 1;
      this.value = value;
      this.setVersions.add(this.version);
      world.record(`the server accepts ${this.version}`);
    });
    return course;
  }

  #drawCourse(behavior: Behavior): Course {
    const { dice } = this.#world;
    const runsMs = behavior === 'is slow' ? dice.between(10_000, 29_000) : dice.between(20, 1_500);
    const succeeded = { outcome: { kind: 'exited', status: 0 }, runsMs } as const;
    const timedOut = { outcome: { kind: 'timed_out' }, runsMs: SET_COMMAND_TIMEOUT_MS } as const;
    switch (behavior) {
      case 'works':
      case 'is slow':
        return { ...succeeded, effectAfterMs: dice.below(runsMs) };
      case 'fails':
        return { outcome: { kind: 'exited', status: 1 }, runsMs };
      case 'takes effect after its exit':
        // docs/reference/set-commands.md allows 5 seconds.
        return { ...succeeded, effectAfterMs: runsMs + dice.below(4_900) };
      case 'times out':
        return timedOut;
      case 'times out and takes effect late':
        return { ...timedOut, effectAfterMs: SET_COMMAND_TIMEOUT_MS + dice.below(dice.pick([15_000, 150_000])) };
    }
  }

  #versionOf(value: string): number | undefined {
    return this.#world.tokens?.ledger.values.get(value)?.version;
  }
}
