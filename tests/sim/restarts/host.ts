/**
 * A simulated host for programs under `rollcall run` (the wrapper). It keeps the token files in memory, and runs the
 * agent's real code for them, connected as in `adapters/wiring/token-part.ts`.
 *
 * The agent and the wrappers communicate through *claims*, which are small messages encoded as locks on a secret's *run
 * file*. A wrapper's claims say, for example, which versions its processes use. Here, claims are plain lists.
 */

import type { AgentState } from '@rollcall/agent';
import {
  assignmentsInUse,
  createTokenFiles,
  isStateConfirmed,
  type RunPorts,
  type TokenFilePorts,
  withRuns,
} from '@rollcall/agent/internal/simulator';
import { decodeUtf8 } from '@rollcall/core/bytes';
import type { Claim } from '@rollcall/core/internal/run';
import { SecretBytes } from '@rollcall/core/keys';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { Tokens } from '@rollcall/run/internal/credentials';
import type { Waiting } from '../engine/scheduler.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { StartIntegration } from '../machines/integration.ts';
import type { World } from '../world.ts';
import { type ManagedFile, withManagedFiles } from './managed-files.ts';

type Destination = NonNullable<NonNullable<Parameters<typeof createTokenFiles>[3]>['destination']>;

/** A process that has claims on run files: a wrapper or a job. */
export interface Claimant {
  claimsOn(secret: string): readonly Claim[];
  /** Called when a token file or the agent's claims have changed. */
  notice(): void;
}

const PATH = '/run/rollcall/';
/**
 * The real agent polls the claims four times a second. The simulated agent skips polls while nothing has changed, for
 * at most this long.
 */
const IDLE_MS = 30_000;

export class Host {
  readonly machine: AgentMachine;
  /** The content of the token files, by secret. */
  readonly files: Map<string, Tokens> = new Map();
  /** The host's managed files (the user's own files, which the agent edits). Add them before the agent starts. */
  readonly managed: ManagedFile[] = [];
  readonly wrappers: Set<Claimant> = new Set();
  /** Whether the agent is configured with the token files and managed files. A change applies at its next start. */
  isConnected = true;
  /** When the agent sent the heartbeat whose response contains its current instructions. */
  toldAsOfMs = 0;
  readonly #world: World;
  readonly #configs: readonly TokenFileConfig[];
  /** The agent's own claims, by path. */
  readonly #claims = new Map<string, readonly Claim[]>();
  /** When the agent last read the claims, by path. Writing the token file removes the entry. */
  readonly #lookedAtMs = new Map<string, number>();
  readonly #writing = new Set<string>();
  #sentAtMs = 0;
  #hasNews = false;
  #idle: Waiting | undefined;

  constructor(world: World, name: string, secrets: readonly string[]) {
    this.#world = world;
    this.#configs = secrets.map((secret) => ({
      name: secret,
      secret,
      path: PATH + secret,
      mode: 0o400,
      variable: 'NODE_TOKEN',
      run: 'environment',
    }));
    this.machine = world.addMachine(name, name);
    this.machine.integration = (...args) => this.#startAgent(...args);
  }

  get name(): string {
    return this.machine.name;
  }

  /** Returns all claims on the secret's run file. The agent's claims vanish while it is down, like real locks. */
  claimsOn(secret: string): Claim[] {
    const ofAgent = this.machine.state === undefined ? undefined : this.#claims.get(PATH + secret);
    return [...(ofAgent ?? []), ...[...this.wrappers].flatMap((wrapper) => wrapper.claimsOn(secret))];
  }

  /** Tells the agent's polling loop that something has changed, so that it polls soon. */
  notice(): void {
    this.#hasNews = true;
    this.#idle?.wake();
  }

  /**
   * Records that the agent is sending a heartbeat, and must be called for each one. Returns the time up to which the
   * agent can have observed the programs.
   */
  noteHeartbeat(): number {
    this.#sentAtMs = this.#world.scheduler.nowMs;
    return Math.min(...this.#configs.map(({ path }) => this.#lookedAtMs.get(path) ?? 0));
  }

  #startAgent(
    ...[{ place, ...rest }, { durable }, signal]: Parameters<StartIntegration>
  ): ReturnType<StartIntegration> {
    for (const memory of [this.#claims, this.#lookedAtMs, this.#writing]) memory.clear();
    // Without a template, an owner or a reload, a token file needs no accounts or other processes.
    const system = {
      ...place,
      accounts: {},
      processes: { self: { pid: 1, uid: place.uid } },
    } as unknown as TokenFilePorts;
    const ports = { ...system, ...rest };
    const configs = this.isConnected ? [...this.#configs, ...this.managed.map(({ config }) => config)] : [];
    const destination = withManagedFiles(this.#world, ports, this.managed, this.#destination());
    const written = createTokenFiles(ports, configs, durable.assignments, { destination });
    const tokenFiles = withRuns(this.#runPorts(), written, configs, durable.assignments);
    let [answer, grants]: [AgentState['lastAnswer'], string] = [undefined, ''];
    return {
      stopped: tokenFiles.run(signal),
      reports: tokenFiles.reports,
      tokenFiles: tokenFiles.states,
      update: (next) => {
        tokenFiles.hold(assignmentsInUse(next));
        tokenFiles.holdVariables(next.variables);
        tokenFiles.mayReencrypt(next.reencrypt);
        if (isStateConfirmed(next)) tokenFiles.confirm();
        if (next.doing.kind === 'persisting') return;
        tokenFiles.mayRestart(next.restart ?? [], next.urgentRestart, next.turns);
        if (next.lastAnswer !== answer) this.toldAsOfMs = this.#sentAtMs;
        if (JSON.stringify([next.turns, next.urgentRestart, next.reencrypt]) !== grants) this.notice();
        [answer, grants] = [next.lastAnswer, JSON.stringify([next.turns, next.urgentRestart, next.reencrypt])];
      },
    };
  }

  #runPorts(): RunPorts {
    const { scheduler, dice } = this.#world;
    const { clock } = this.machine;
    const prepared = new Set<string>();
    return {
      clock: {
        now: () => clock.now(),
        monotonic: () => clock.monotonic(),
        after: (ms, task) => clock.after(ms, task),
        sleep: async (ms, signal) => {
          const isIdle = !this.#hasNews && signal?.aborted !== true;
          this.#idle = isIdle ? scheduler.wait('sleeps', IDLE_MS) : undefined;
          if (this.#idle !== undefined) await scheduler.until(this.#idle, signal);
          if (this.#hasNews) await clock.sleep(dice.between(1, ms), signal);
          this.#hasNews = false;
        },
      },
      prepare: async ({ path }) => {
        await scheduler.park('prepares a run file');
        prepared.add(path);
      },
      revoke: async () => undefined,
      readClaims: (path) => {
        if (!this.#writing.has(path)) this.#lookedAtMs.set(path, scheduler.nowMs);
        return this.claimsOn(path.slice(PATH.length));
      },
      setClaims: (path, claims) => {
        if (!prepared.has(path) || JSON.stringify(claims) === JSON.stringify(this.#claims.get(path))) return;
        this.#claims.set(path, claims);
        for (const wrapper of this.wrappers) wrapper.notice();
      },
      findMarked: async () => [],
    };
  }

  /** Returns the destination through which the agent writes its token files into `files`. */
  #destination(): Destination {
    const revisions = new Map<string, number>();
    return {
      refresh: async () => undefined,
      put: async ({ name, path, secret }, { assignments }) => {
        const held = assignments.get(secret);
        const live = held?.accept.find(({ version }) => version === held.send)?.value;
        const file = { name, path, secret };
        if (held === undefined || !(live instanceof SecretBytes))
          return {
            hasWritten: false,
            status: { ...file, state: 'unwritten', version: null, revision: null, live: null },
          };
        const { send, revision, list } = held;
        const hasWritten = revisions.get(secret) !== revision;
        const accept = held.accept.flatMap(({ version, value }) =>
          value instanceof SecretBytes ? { version, token: decodeUtf8(value.reveal()) ?? '' } : [],
        );
        if (hasWritten) await this.#write(secret, { send: send ?? 0, accept, disabled: [], ...(list && { list }) });
        revisions.set(secret, revision);
        return { hasWritten, status: { ...file, state: 'reloaded', version: send, revision, live } };
      },
      storedVersion: ({ secret }) => String(revisions.get(secret)),
      markLoaded: async () => undefined,
      isEmptied: () => false,
      checksTokens: () => false,
      ownerOf: async () => undefined,
    };
  }

  /**
   * Writes a token file with random delays. Wrappers can read the new content before the agent's write has returned.
   */
  async #write(secret: string, tokens: Tokens): Promise<void> {
    const { scheduler, dice } = this.#world;
    const park = (what: string): Promise<void> => scheduler.park(what, dice.below(dice.chance(0.1) ? 2_000 : 20));
    this.#writing.add(PATH + secret);
    this.#lookedAtMs.delete(PATH + secret);
    await park('writes a token file');
    this.files.set(secret, tokens);
    for (const wrapper of this.wrappers) wrapper.notice();
    await park('syncs a token file');
    this.#writing.delete(PATH + secret);
    this.notice();
  }
}
