/**
 * A model of a hub with two replicas, hosts, and a network that loses responses. Every action is atomic, so a list of
 * actions also covers interruptions between them. The model uses the real functions; tests replace some of them by
 * wrong ones.
 */

import { findBlockers } from '../../legacy/secret-kinds.ts';
import { liveMasterVersions, type MasterVersion, previousMasterVersion } from '../model/master-versions.ts';
import type { Observations } from '../model/observations.ts';
import { isRunning, type Phase, type Rotation, type RotationReason } from '../model/phases.ts';
import { registeredHost } from '../model/registry.fixture.ts';
import type { RegisteredHost } from '../model/registry.ts';
import { isWindowOpen } from '../model/window.ts';
import { planBatch } from '../pacing/batch.ts';
import { decideAdvance } from '../steps/advance.ts';
import { type AssignmentSets, assignmentSets, commandVersions, contains } from '../versions/assignment-sets.ts';
import { decideRetire } from './retire.ts';
import { decideStart } from './start.ts';
import { retireNow, sweepRegistry } from './sweep.ts';

export type Act =
  | { readonly kind: 'start'; readonly reason: RotationReason }
  | { readonly kind: 'load' | 'restart'; readonly replica: number }
  | { readonly kind: 'advance' | 'batch' | 'retire' | 'add' }
  /** Runs the rotation without faults up to this phase, if possible. */
  | { readonly kind: 'reach'; readonly phase: Phase }
  | { readonly kind: 'deliver' | 'lose' | 'heartbeat' | 'join' | 'sleep' | 'wake' | 'remove'; readonly host: number };

export interface Decisions {
  readonly isUnblocked: typeof isUnblocked;
  readonly sets: typeof assignmentSets;
  /** The versions that a replica loads from the database. */
  readonly load: (rows: readonly MasterVersion[]) => readonly MasterVersion[];
  /** The hosts that are counted before retirement. */
  readonly counts: (registry: readonly RegisteredHost[]) => readonly RegisteredHost[];
  /** The versions that the hub tries when it calls a host. */
  readonly tries: (host: ModelHost, live: readonly number[]) => readonly number[];
}

export const realDecisions: Decisions = {
  isUnblocked,
  sets: assignmentSets,
  load: (rows) => rows,
  counts: (registry) => registry,
  tries: (host, live) => commandVersions(host.delivered, live),
};

export interface ModelHost {
  readonly id: string;
  status: 'invited' | 'active';
  online: boolean;
  /** The assignment that it applied last; `null` before it joined. */
  held: AssignmentSets | null;
  /** The `send` version of the host's latest delivery. */
  delivered: number;
  provenVersion: number | null;
  switched: boolean;
  disabled: boolean;
}

const window = 10_000;

const usual: readonly Act[] = [
  { kind: 'load', replica: 0 },
  { kind: 'load', replica: 1 },
  { kind: 'advance' },
  { kind: 'batch' },
  ...[0, 1, 2, 3].flatMap((host): readonly Act[] => [
    { kind: 'deliver', host },
    { kind: 'heartbeat', host },
  ]),
];

export class Model {
  readonly #decisions: Decisions;
  rotation: Rotation | null = null;
  masterVersions: readonly MasterVersion[] = [{ version: 1, state: 'current', verifyUntilMs: null, leaked: false }];
  replicas: (readonly MasterVersion[])[] = [this.masterVersions, this.masterVersions];
  hosts: ModelHost[] = [];
  nowMs = 1_000;
  /** The first violations that occurred. */
  found: readonly string[] = [];
  /** Which combinations of phase, reason and action occurred. */
  readonly visited = new Set<string>();
  #added = 0;

  constructor(decisions: Decisions, hosts: number) {
    this.#decisions = decisions;
    for (let n = 0; n < hosts; n += 1) {
      this.act({ kind: 'add' });
      this.act({ kind: 'join', host: n });
      this.act({ kind: 'heartbeat', host: n });
    }
  }

  act(act: Act): void {
    switch (act.kind) {
      case 'start':
        this.#start(act.reason);
        break;
      case 'load':
      case 'restart':
        this.replicas[act.replica] = this.#decisions.load(this.masterVersions);
        break;
      case 'advance':
        this.#advance();
        break;
      case 'batch':
        this.#batch();
        break;
      case 'retire':
        this.#retire();
        break;
      case 'add':
        this.#add();
        break;
      case 'reach':
        this.#reach(act.phase);
        return;
      default: {
        const host = this.hosts[act.host % Math.max(1, this.hosts.length)];
        if (host !== undefined) this.#hostAct(act.kind, host);
      }
    }
    this.visited.add(`${this.rotation?.phase ?? 'none'} ${this.rotation?.reason ?? ''} ${act.kind}`);
    if (this.found.length === 0) this.found = this.violations();
  }

  /** Violations of the containment guarantee. */
  violations(): readonly string[] {
    const found: string[] = [];
    for (const host of this.hosts) {
      if (host.held === null) continue;
      const { accept, send } = host.held;
      for (const [n, loaded] of this.replicas.entries()) {
        const accepts = liveMasterVersions(loaded, this.nowMs).map((masterVersion) => masterVersion.version);
        if (!contains(accepts, [send])) found.push(`replica ${n} [${accepts}] refuses ${host.id} with ${send}`);
        if (accepts.length > 2) found.push(`replica ${n} accepts [${accepts}]`);
      }
      // After a 401 the hub tries the next version, so one accepted version is enough.
      const live = liveMasterVersions(this.masterVersions, this.nowMs).map((masterVersion) => masterVersion.version);
      const tries = this.#decisions.tries(host, live);
      if (!tries.some((version) => contains(accept, [version]))) {
        found.push(`${host.id} [${accept}] refuses commands with ${tries}`);
      }
      if (accept.length > 2 || !contains(accept, [send])) found.push(`${host.id} accepts [${accept}]`);
    }
    return found;
  }

  /** Ends all faults and repeats all actions, so that the rotation should end. */
  settle(): void {
    for (let round = 0; round < 40; round += 1) {
      this.act({ kind: 'load', replica: 0 });
      this.act({ kind: 'load', replica: 1 });
      for (let host = 0; host < this.hosts.length; host += 1) {
        this.act({ kind: 'wake', host });
        if (this.hosts[host]?.status === 'invited') this.act({ kind: 'join', host });
        this.act({ kind: 'deliver', host });
        this.act({ kind: 'heartbeat', host });
      }
      for (const kind of ['batch', 'advance', 'retire'] as const) this.act({ kind });
    }
  }

  #reach(phase: Phase): void {
    for (let step = 0; step < 5 * usual.length && this.rotation?.phase !== phase; step += 1) {
      this.act(usual[step % usual.length] as Act);
      if (step % usual.length === 0 && this.rotation?.phase === 'observe') this.act({ kind: 'retire' });
    }
  }

  #add(): void {
    const fresh = { delivered: 0, provenVersion: null, switched: false, disabled: false };
    this.hosts.push({ id: `h${this.#added}`, status: 'invited', online: true, held: null, ...fresh });
    this.#added += 1;
  }

  #start(reason: RotationReason): void {
    const sweep = sweepRegistry(this.#registry(), this.masterVersions, this.nowMs);
    const running = this.rotation !== null && isRunning(this.rotation);
    if (sweep.currentVersion === null || running) return;
    const exclude = sweep.withoutUsablePin;
    const options = { deadlineMs: null, gracePeriodMs: window, heartbeatMs: 1 };
    const time = { nowMs: this.nowMs, aheadMs: 0, monotonicMs: 0 };
    const started = decideStart(null, { id: 'r', secret: 'master', reason, exclude, ...options }, sweep, time);
    const { from, to } = started.rotation;
    const leaked = reason === 'leak';
    this.rotation = started.rotation;
    this.masterVersions = [
      { version: from, state: 'previous', verifyUntilMs: started.rotation.terms.deadlineMs, leaked },
      { version: to, state: 'current', verifyUntilMs: null, leaked: false },
    ];
    for (const host of this.hosts) Object.assign(host, { switched: false, disabled: false });
  }

  #advance(): void {
    if (this.rotation === null) return;
    if (!this.#decisions.isUnblocked(this.rotation, this.#observations(), this.nowMs)) return;
    const next = decideAdvance(this.rotation, [], this.rotation.phase, this.nowMs);
    this.rotation = isRunning(next) ? next : null;
    if (this.rotation !== null) return;
    this.masterVersions = this.masterVersions.filter((masterVersion) => masterVersion.state === 'current');
  }

  #batch(): void {
    if (this.rotation === null) return;
    const batch = planBatch(this.rotation, this.#registry(), { batch: 'everyone' });
    if (batch.kind !== 'switch') return;
    this.rotation = { ...this.rotation, canary: batch.canary };
    for (const host of this.hosts) host.switched ||= batch.participants.includes(host.id);
  }

  /** `retire --now`, which must not lock out any host. Only a deadline may do that. */
  #retire(): void {
    const sweep = sweepRegistry(this.#decisions.counts(this.#registry()), this.masterVersions, this.nowMs);
    if (!retireNow(sweep)) return;
    const { destroys } = decideRetire({ now: true, exclude: [], excluded: [] }, sweep);
    this.masterVersions = this.masterVersions.filter((masterVersion) => masterVersion.version !== destroys);
  }

  #hostAct(kind: 'deliver' | 'lose' | 'heartbeat' | 'join' | 'sleep' | 'wake' | 'remove', host: ModelHost): void {
    switch (kind) {
      case 'sleep':
        host.online = false;
        return;
      case 'wake':
        host.online = true;
        return;
      case 'remove':
        this.hosts = this.hosts.filter((other) => other !== host);
        return;
      case 'join':
        if (!host.online) return;
        Object.assign(host, { status: 'active', provenVersion: null, disabled: false, held: this.#assign(host) });
        return;
      case 'lose':
        if (host.online && host.held !== null) this.#assign(host);
        return;
      case 'deliver':
        if (host.online && host.held !== null) host.held = this.#assign(host);
        return;
      case 'heartbeat':
        if (!host.online || host.held === null) return;
        host.provenVersion = Math.max(host.provenVersion ?? 0, host.held.send);
        host.disabled = host.held.accept.length === 1 && host.held.send === this.#currentVersion();
    }
  }

  #assign(host: ModelHost): AssignmentSets {
    const oldVerifies = isWindowOpen(previousMasterVersion(this.masterVersions)?.verifyUntilMs ?? null, this.nowMs);
    const sets = this.#decisions.sets(this.rotation, this.#currentVersion(), host, oldVerifies);
    host.delivered = sets.send;
    return sets;
  }

  #currentVersion(): number {
    return this.masterVersions.find((masterVersion) => masterVersion.state === 'current')?.version ?? 0;
  }

  #registry(): readonly RegisteredHost[] {
    return this.hosts.map(({ id, status, online, provenVersion, switched, disabled }) =>
      registeredHost(id, {
        status,
        fresh: online,
        pin: status === 'active' ? 'usable' : 'none',
        provenVersion,
        switched,
        disabled,
      }),
    );
  }

  #observations(): Observations {
    const replicas = this.replicas.map((rows, n) => ({
      id: `hub-${n}`,
      holds: liveMasterVersions(rows, this.nowMs).map((masterVersion) => masterVersion.version),
      sinceMs: 0,
    }));
    return {
      hosts: this.#registry(),
      participants: [],
      replicas,
      verifyUntilMs: previousMasterVersion(this.masterVersions)?.verifyUntilMs ?? null,
    };
  }
}

function isUnblocked(rotation: Rotation, observations: Observations, nowMs: number): boolean {
  return findBlockers(rotation, observations, { quietWindowMs: 0, reportedWithinMs: 0 }, nowMs).length === 0;
}
