/** A host whose check has a set command, with the agent's real loop of services. The server, the disk and the clock are fakes. */
import type { JsonValue } from '@rollcall/core/json';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import type { ServiceReport } from '@rollcall/protocol';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { onTestFinished } from 'vitest';
import type { SetCommandPorts, SetCommandRun } from '../checks/set-command/set-command-ports.ts';
import { seededRandom } from '../fleet.fixture.ts';
import { holding, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import type { RunOutcome } from '../token-files/ports.ts';
import { createServices, type Services } from './services.ts';

export const CHECK: CheckConfig = {
  ...{ name: 'ldap-check', secret: 'api', unit: 'ldap.service', tokenFiles: [] },
  ...{ command: 'log-in', setCommand: 'set-password' },
};

/** What the next commands do. Without `effectAfterMs`, they do not change the server. */
export interface Behavior {
  readonly outcome: RunOutcome;
  readonly runsMs: number;
  readonly effectAfterMs?: number;
}

export const WORKS: Behavior = { outcome: { kind: 'exited', status: 0 }, runsMs: 100, effectAfterMs: 50 };

interface World {
  /** The version that the server accepts. */
  version: number;
  isDown: boolean;
  behavior: Behavior;
  journal: JsonValue | undefined;
  isDiskFull: boolean;
  isPaused: boolean;
  hasHeardFromHub: boolean;
  /** The agent dies at this call of a port. Each call counts once before its effect, and once after it. */
  crashAfterCalls: number;
  hasCrashed: boolean;
  /** The most commands that have run at once. */
  mostAtOnce: number;
}

export interface SetCommandHost {
  readonly clock: FakeClock;
  readonly world: World;
  readonly logged: readonly unknown[];
  services(): Services;
  report(): ServiceReport;
  storedVersions(): number[];
  /** Lets time pass, and returns what has reached the server: `2` for a login, `!2` for a failed one, `1>2` for a command. */
  wait(ms: number): Promise<string>;
  enter(assignment: Assignment, waitMs?: number): Promise<string>;
  /** Kills the agent, and starts it with this assignment. A running command continues. */
  restart(assignment?: Assignment, changes?: Partial<CheckConfig>): void;
}

const VERSIONS = [1, 2, 3];
const versionOf = (value: string): number | undefined => VERSIONS.find((one) => tokenText(one) === value);

/** Resolves to a host whose server accepts version 1, after its first check. */
export async function createSetCommandHost(given: Partial<World> = {}): Promise<SetCommandHost> {
  const clock = new FakeClock();
  const random = seededRandom('set-command');
  const world: World = {
    ...{ version: 1, isDown: false, behavior: WORKS, journal: undefined, isDiskFull: false, isPaused: false },
    ...{ hasHeardFromHub: true, crashAfterCalls: Number.POSITIVE_INFINITY, hasCrashed: false, mostAtOnce: 0, ...given },
  };
  const logged: unknown[] = [];
  const record = (...line: unknown[]): void => void logged.push(line);
  const running = new Set<string>();
  const events: string[] = [];
  let held = tokenRevision(1, [1]);
  let services: Services;
  let ending = new AbortController();

  function logIn(_check: unknown, value: string): RunOutcome {
    const isAccepted = !world.isDown && versionOf(value) === world.version;
    events.push(`${isAccepted ? '' : '!'}${versionOf(value) ?? 'random'}`);
    return { kind: 'exited', status: isAccepted ? 0 : 49 };
  }

  async function runCommand({ id, value, oldValue }: SetCommandRun): Promise<RunOutcome> {
    const { outcome, runsMs, effectAfterMs } = world.behavior;
    events.push(`${versionOf(oldValue)}>${versionOf(value)}`);
    world.mostAtOnce = Math.max(world.mostAtOnce, running.add(id).size);
    if (effectAfterMs !== undefined)
      clock.after(effectAfterMs, () => Object.assign(world, { version: versionOf(value) }));
    await clock.sleep(runsMs);
    running.delete(id);
    return outcome;
  }

  function start(changes: Partial<CheckConfig> = {}): void {
    const own = new AbortController();
    ending = own;
    /** A dead agent never continues. */
    const crashPoint = (): Promise<void> => {
      if (!own.signal.aborted && world.crashAfterCalls-- === 0) {
        world.hasCrashed = true;
        own.abort();
      }
      return own.signal.aborted ? new Promise(() => undefined) : Promise.resolve();
    };
    const port =
      <Args extends unknown[], Result>(call: (...args: Args) => Result | Promise<Result>) =>
      async (...args: Args): Promise<Result> => {
        await crashPoint();
        const [result] = await Promise.all([call(...args), crashPoint()]);
        await crashPoint();
        return result;
      };
    const save = (journal: object): void => {
      if (world.isDiskFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' });
      world.journal = JSON.parse(JSON.stringify(journal)) as JsonValue;
    };
    const setCommands: SetCommandPorts = {
      run: port(runCommand),
      hasExited: port((id: string) => !running.has(id)),
      openJournal: () => ({ read: port(() => world.journal), save: port(save) }),
      hasHeardFromHub: () => world.hasHeardFromHub,
    };
    const ports = {
      ...{ clock, random, setCommands, log: { debug: record, info: record, warn: record, error: record } },
      checks: { run: port(logIn), currentRunOf: async () => 'first' },
      pausedAs: () => (world.isPaused ? 'ldap.service' : undefined),
      store: async () => undefined,
    };
    services = createServices(ports as never, [], undefined, [{ ...CHECK, ...changes }]);
    services.hold(holding([held]));
    void services.run(own.signal);
  }

  const host: SetCommandHost = {
    ...{ clock, world, logged },
    services: () => services,
    report: () => services.reports.take().services?.[0] as ServiceReport,
    storedVersions: () => VERSIONS.filter((one) => JSON.stringify(world.journal ?? '').includes(tokenText(one))),
    async wait(ms) {
      await clock.advance(ms);
      return events.splice(0).join(' ');
    },
    enter(assignment, waitMs = 10_000) {
      held = assignment;
      services.hold(holding([held]));
      return host.wait(waitMs);
    },
    restart(assignment = held, changes = {}) {
      ending.abort();
      held = assignment;
      world.crashAfterCalls = Number.POSITIVE_INFINITY;
      start(changes);
    },
  };
  start();
  onTestFinished(() => ending.abort());
  await host.wait(10_000);
  return host;
}
