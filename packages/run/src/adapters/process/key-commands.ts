/** Runs `--reencrypt` and `--verify` beside the program, with its user, directory, variables and other secrets. */

import { type Reencryption, readOrder } from '@rollcall/core/internal/run';
import { chooseToken } from '../../credentials/choose-token.ts';
import { MARK_VARIABLE } from '../../credentials/marks.ts';
import type { RunPlan, RunSecret, Tokens } from '../../plan.ts';
import { type CommandRun, OrderedReencryption } from '../../reencrypt/reencrypt.ts';
import type { Ending } from '../../supervisor/state.ts';
import { readClaims } from '../files/claim-locks.ts';
import { type HeldCredential, takeCredential } from '../files/take-credential.ts';
import { say } from '../system/log.ts';
import type { Program } from './program.ts';

/** The supervisor numbers its runs from 1. */
const COMMAND_RUN = -1;

type Commands = NonNullable<RunPlan['keyCommands']>;

export class KeyCommands {
  readonly #plan: RunPlan;
  readonly #commands: Commands;
  readonly #program: Program;
  /** For each secret. */
  readonly #ordered: readonly OrderedReencryption[];
  #isClosed = false;

  constructor(plan: RunPlan, commands: Commands, program: Program) {
    this.#plan = plan;
    this.#commands = commands;
    this.#program = program;
    const now = (): number => performance.now();
    this.#ordered = plan.secrets.map((key) => new OrderedReencryption((run) => this.#run(key, run), now));
  }

  reportOf(at: number): Reencryption | undefined {
    return this.#ordered[at]?.report;
  }

  /** `id` names the program in its claims. */
  poll(files: readonly (Tokens | undefined)[], id: number): void {
    for (const [at, { path }] of this.#plan.secrets.entries()) {
      if (this.#ordered.some(({ isRunning }) => isRunning)) return;
      const hasTwoKeys = chooseToken(files[at])?.other !== undefined;
      void this.#ordered[at]?.follow(hasTwoKeys ? readOrder(readClaims(path), id) : undefined, hasTwoKeys);
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#stop();
  }

  async #run(key: RunSecret, { command, keys, mayFail }: CommandRun): Promise<boolean> {
    if (this.#isClosed) throw new Error('the program has exited');
    if (command === 'reencrypt' && !this.#plan.isQuiet) say(`re-encrypting the data of ${key.secret}`);
    const script = `exec </dev/null${mayFail ? ' >/dev/null 2>&1' : ''}; ${this.#commands[command]}`;
    // With the same marks, nothing would tell the orphans of a command from those of the program.
    const variables = { [MARK_VARIABLE]: [process.env[MARK_VARIABLE] ?? [], command].flat().join() };
    const ended = Promise.withResolvers<Ending>();
    const taken: HeldCredential[] = [];
    try {
      for (const secret of this.#plan.secrets) taken.push(takeCredential(secret));
      const credentials = taken.map((one) => (one.path === key.path ? withKeys(one, keys) : one));
      this.#program.start(COMMAND_RUN, { command: ['/bin/sh', '-c', script], variables }, credentials, ended.resolve);
    } catch (thrown) {
      for (const { claims } of taken) claims.close();
      throw thrown;
    }
    const { status, signal } = await ended.promise;
    await this.#stop();
    if (status !== 0 && !mayFail) say(`the command of --${command} exited with status ${status}`);
    if (signal !== undefined || this.#isClosed) throw new Error('the command was killed');
    return status === 0;
  }

  #stop(): Promise<void> {
    return this.#program.stop(
      COMMAND_RUN,
      () => this.#plan.drainTimeoutMs,
      async () => new Set(),
    );
  }
}

/** The claim stays that of both keys, so the rotation does not take `--verify` for an outdated process. */
function withKeys(credential: HeldCredential, keys: CommandRun['keys']): HeldCredential {
  if (credential.other === undefined) throw new Error('the host has only one version');
  return keys === 'both' ? credential : { ...credential, only: keys === 'staying' ? credential : credential.other };
}
