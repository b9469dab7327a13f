/** A host with one connected unit and its check. It does what the hub's last response asked for, unless a test gives it a fault. */
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { tokenFileDigest } from '@rollcall/core/keys';
import type { MasterValue } from '@rollcall/core/seal';
import type { HeartbeatAnswer, HeartbeatBody, ProgramReport, ServiceReport } from '@rollcall/protocol';
import type { TestHost } from '../../host.fixture.ts';
import type { TestHub } from '../../hub.fixture.ts';

const PROGRAM = 'unit-1';

export class Peer {
  readonly host: TestHost;
  isOnline = true;
  /** The program does not use its restart slot yet. */
  isLate = false;
  /** The version that the running process has loaded. */
  loaded = 1;
  /** The version of each restart so far. */
  readonly restarts: number[] = [];
  /** The program does not start with this version. */
  failsWith: number | 'any' | undefined;
  /** Returns whether the check succeeds with a version. By default, it asks this host's program. */
  accepts = (version: number): boolean => version === this.loaded;
  /** The set command, if the check has one. */
  set: ((version: number) => void) | undefined;
  program: Partial<ProgramReport> = {};
  readonly #passedTrials: string[] = [];
  #hasFailed = false;
  #live: number | undefined;
  #answer: Partial<HeartbeatAnswer> = {};

  constructor(host: TestHost) {
    this.host = host;
  }

  get sends(): number | undefined {
    return this.host.tokens.get('fleet')?.send;
  }

  /** The secrets that the hub's last response has announced as switching now. */
  get cutovers(): readonly string[] {
    return this.#answer.cutovers ?? [];
  }

  /** Lets the program start again. */
  repair(): void {
    this.failsWith = undefined;
    this.#hasFailed = false;
  }

  /** Acts on the last response, and sends a heartbeat. */
  async beat(hub: TestHub): Promise<void> {
    if (!this.isOnline) return;
    const { sends } = this;
    if (sends !== undefined && sends !== this.#live) this.#setServer(sends);
    if (sends === this.loaded && this.#dueTrial() === undefined) this.#hasFailed = false;
    else if (sends !== undefined && this.#answer.turns?.includes(PROGRAM) && !this.#hasFailed && !this.isLate)
      this.#restart(sends);
    this.#answer = await this.host.heartbeat(hub, { body: sends === undefined ? {} : this.#report(sends) });
  }

  #setServer(version: number): void {
    if (!this.accepts(version)) this.set?.(version);
    this.#live = this.accepts(version) ? version : undefined;
  }

  #dueTrial(): string | undefined {
    return this.#answer.trials?.map(({ id }) => id).find((id) => !this.#passedTrials.includes(id));
  }

  #restart(version: number): void {
    this.restarts.push(version);
    this.#hasFailed = version === this.failsWith || this.failsWith === 'any';
    if (this.#hasFailed) return;
    this.loaded = version;
    const trial = this.#dueTrial();
    if (trial !== undefined) this.#passedTrials.push(trial);
  }

  #report(version: number): Pick<HeartbeatBody, 'tokenFiles' | 'services'> {
    const { revision = 0 } = this.host.tokens.get('fleet') ?? {};
    const isBehind = this.#hasFailed || version !== this.loaded || this.#dueTrial() !== undefined;
    const master = this.host.assignment?.accept[0]?.value as MasterValue;
    const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
    const digest = encodeHex(tokenFileDigest(key, 'fleet', utf8(this.host.tokenText('fleet', version))));
    const program: ProgramReport = {
      ...{ id: PROGRAM, service: 'peer', state: this.#hasFailed ? 'failed' : 'up', isBehind, handover: 'closes' },
      ...{ budget: '1', restartMs: 2_000, passedTrials: [...this.#passedTrials], ...this.program },
    };
    const problem = this.#hasFailed ? 'run_restart_failed' : 'token_file_restart_waiting';
    const loading = isBehind ? ({ state: 'unreloaded', problem } as const) : ({ state: 'reloaded' } as const);
    const file = { name: 'conf', secret: 'fleet', version, revision, digest, ...loading };
    return {
      tokenFiles: [{ ...file, checksTokens: false, restartsAtSwitch: true, programs: [program] }],
      services: [this.#check(version, revision, isBehind)],
    };
  }

  #check(send: number, revision: number, isBehind: boolean): ServiceReport {
    const { accept = [], refuse = [] } = this.host.tokens.get('fleet') ?? {};
    const known = [...accept, ...refuse].map(({ version }) => version);
    const { true: accepts = [], false: refuses = [] } = Object.groupBy(known, (one) => `${this.accepts(one)}`);
    const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
    return {
      ...{ name: 'check', secret: 'fleet', check: 'one_version', usage: null },
      probe: isBehind || accepts.length === 0 ? null : probe,
      ...(!isBehind && accepts.length === 0 && { problem: 'check_inconclusive' }),
      ...(this.set && { setCommand: { revision, state: this.#live === send ? 'live' : 'failed' } }),
    };
  }
}
