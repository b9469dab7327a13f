/** A unit of the fake systemd, and the process that runs in it. */

/** Who has caused a job. `systemd` acts after a crash, and at a boot or shutdown. */
export type Cause = 'rollcall' | 'operator' | 'systemd';

/** `exits` before it is ready, `crashes` some seconds later, or `hangs` and never listens. Only a check notices the last one. */
export type Defect = 'exits' | 'crashes' | 'hangs' | 'answers with errors';

export type TieKind = 'Requires' | 'BindsTo' | 'PartOf';

export interface Process {
  readonly startedAtMs: number;
  readonly defect: Defect | undefined;
  state: 'booting' | 'listening' | 'stopping';
  /** By secret: the version that it has read from its file. */
  versions: ReadonlyMap<string, number>;
  /** Its file contained what another program had written there, when the process last read it. */
  hasForeignVersion: boolean;
  loadedAtMs: number;
  hasFailedReload: boolean;
  /** It started between the agent's last observation of its unit and the agent's last request to stop a unit. */
  wasUnseenAtRequest: boolean;
  /** It has loaded a content that other programs wrote and replaced again before the agent opened the file. */
  hasUnnoticedVersion?: boolean;
  /** The other versions that its file had just before its start, or has had since. Rollcall cannot know that it has not read them. */
  readonly mayHaveRead: Process['versions'][];
}

export interface Job {
  readonly id: number;
  /** A restart becomes a start once the unit has stopped. */
  type: 'start' | 'stop' | 'restart' | 'reload';
  readonly cause: Cause;
  isRunning: boolean;
}

/** What a program does when systemd executes, reloads or stops it. */
export interface Program {
  /** Reads the program's file, and returns the new process. */
  execute(): Process;
  /** Returns the exit status of `ExecReload`. */
  reload(process: Process): number;
  /** Runs just before a process exits in an orderly stop. */
  onStop(process: Process): void;
}

export interface UnitFile {
  readonly name: string;
  /** The start of a `simple` unit succeeds as soon as its process exists. */
  readonly type: 'simple' | 'notify';
  /** `RestartSec=` of a unit with `Restart=on-failure`. */
  readonly restartAfterMs: number | undefined;
  readonly canReload: boolean;
  readonly port: number | undefined;
  /** How long the program usually takes until it is ready, and to stop. */
  readonly bootMs: number;
  readonly stopMs: number;
  /** The unit also has `After=` for the other one. */
  readonly tie?: { readonly kind: TieKind; readonly to: string } | undefined;
}

export class Unit {
  readonly file: UnitFile;
  readonly program: Program;
  state: 'inactive' | 'activating' | 'active' | 'reloading' | 'deactivating' | 'auto-restart' | 'failed' = 'inactive';
  process: Process | undefined;
  job: Job | undefined;
  /** The type of the last job that the journal records as done or failed. */
  lastJob: Job['type'] | undefined;
  invocation = '';
  restarts = 0;
  result = 'success';
  reloadResult = 'success';
  /** The times of the starts that count against `StartLimitBurst=`. */
  startsAtMs: readonly number[] = [];
  leftInactiveAtMs = 0;
  activeSinceMs = 0;

  constructor(file: UnitFile, program: Program) {
    this.file = file;
    this.program = program;
  }

  /** Whether `try-restart` restarts it. */
  get isActiveOrActivating(): boolean {
    return ['activating', 'active', 'reloading', 'auto-restart'].includes(this.state);
  }

  /** It answers requests, and is not about to crash. */
  get isHealthy(): boolean {
    return this.process?.state === 'listening' && this.process.defect === undefined;
  }

  /** The target of systemd's `invocation:` link, which exists only while the unit runs. */
  get runningInvocation(): string {
    return this.process === undefined ? '' : this.invocation;
  }
}
