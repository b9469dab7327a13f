/**
 * A model of a hub, hosts with listeners, and another program that share a token. Every action is atomic, so a list of
 * actions also covers interruptions between them. The model uses the real functions; tests replace some of them by
 * wrong ones.
 */

import { findBlockers } from '../../legacy/secret-kinds.ts';
import { type Evidence, noteReport } from '../evidence/evidence.ts';
import { caller, observedParticipants, participant, replica } from '../model/participant.fixture.ts';
import { type Participant, type Probe, replicaAccepts, retiringVersion } from '../model/participant.ts';
import { isRunning, type Phase, phases, type Rotation } from '../model/phases.ts';
import { planBatch } from '../pacing/batch.ts';
import { type AssignmentSets, assignmentSets, contains } from '../versions/assignment-sets.ts';
import { continuesAutomatically, decideAdvance, decideRollback } from './advance.ts';
import { decideTokenStart } from './token-start.ts';

export type TokenAct =
  | {
      readonly kind:
        | 'start'
        | 'load'
        | 'advance'
        | 'batch'
        | 'rollback'
        | 'probe hub'
        | 'call'
        | 'repoint'
        | 'wait'
        | 'add';
    }
  | { readonly kind: 'reach'; readonly phase: Phase }
  | {
      readonly kind: 'deliver' | 'heartbeat' | 'probe' | 'crash' | 'sleep' | 'wake' | 'remove' | 'join';
      readonly host: number;
    };

export interface TokenDecisions {
  readonly isUnblocked: (rotation: Rotation, participants: readonly Participant[], nowMs: number) => boolean;
  readonly sets: typeof assignmentSets;
  readonly replicaAccepts: typeof replicaAccepts;
}

export const realTokenDecisions: TokenDecisions = {
  isUnblocked: (rotation, participants, nowMs) =>
    findBlockers(rotation, observedParticipants(participants), policy, nowMs).length === 0,
  sets: assignmentSets,
  replicaAccepts,
};

const policy = { quietWindowMs: 10, reportedWithinMs: 9 };

interface ModelHost {
  readonly id: string;
  online: boolean;
  joined: boolean;
  wanted: AssignmentSets & { readonly revision: number };
  held: (AssignmentSets & { readonly revision: number }) | null;
  switched: boolean;
  seen: number | null;
  sendsOld: boolean;
  probe: (Probe & { readonly revision: number }) | null;
  counter: string;
  counts: Map<number, number>;
  record: Evidence | null;
}

export class TokenModel {
  readonly #decisions: TokenDecisions;
  rotation: Rotation | null = null;
  current = 1;
  highest = 1;
  loaded: readonly number[] = [1];
  hosts: ModelHost[] = [];
  /** The version that the program sends, to the hub and to every listener. */
  calls = 1;
  nowMs = 1_000;
  found: readonly string[] = [];
  readonly visited = new Set<string>();
  #added = 0;
  #hubProbe: Probe | null = null;
  #hubCounts = new Map<number, number>();
  #hubRecord: Evidence | null = null;

  constructor(decisions: TokenDecisions, hosts: number) {
    this.#decisions = decisions;
    for (let n = 0; n < hosts; n += 1) {
      this.act({ kind: 'add' });
      for (const kind of ['join', 'deliver', 'heartbeat'] as const) this.act({ kind, host: n });
    }
  }

  act(act: TokenAct): void {
    this.#do(act);
    if (act.kind === 'reach') return;
    this.visited.add(`${this.rotation?.phase ?? 'none'} ${act.kind}`);
    if (this.found.length === 0) this.found = this.violations();
  }

  /** Violations: a verifier refuses a version that a caller sends, or accepts more than two. */
  violations(): readonly string[] {
    const verifiers: [string, readonly number[]][] = [['hub', this.loaded]];
    const callers: [string, number][] = [['cron', this.calls]];
    for (const { id, held } of this.hosts) {
      if (held === null) continue;
      verifiers.push([id, held.accept]);
      callers.push([id, held.send]);
    }
    const refused = verifiers.flatMap(([verifier, accepts]) =>
      callers.flatMap(([name, sends]) =>
        contains(accepts, [sends]) ? [] : [`${verifier} [${accepts}] refuses ${name} with ${sends}`],
      ),
    );
    const tooMany = verifiers.filter(([, accepts]) => accepts.length > 2).map(([id]) => `${id} accepts more than two`);
    return [...refused, ...tooMany];
  }

  /** Ends all faults, and configures the program with the remaining version, so that the rotation should end. */
  settle(): void {
    for (let round = 0; round < 80 && this.rotation !== null; round += 1) {
      for (const kind of ['load', 'probe hub', 'repoint', 'call', 'wait', 'batch'] as const) this.act({ kind });
      for (let host = 0; host < this.hosts.length; host += 1) {
        for (const kind of ['wake', 'join', 'deliver', 'probe', 'heartbeat'] as const) this.act({ kind, host });
      }
      this.act({ kind: 'advance' });
    }
  }

  #do(act: TokenAct): void {
    switch (act.kind) {
      case 'start':
        this.#start();
        return;
      case 'load':
        this.loaded = this.#replicaAccepts();
        return;
      case 'advance':
        this.#advance();
        return;
      case 'batch':
        this.#batch();
        return;
      case 'rollback':
        this.#rollback();
        return;
      case 'probe hub':
        this.#hubProbe = probeOf(this.loaded, this.highest);
        return;
      case 'call':
        this.#call();
        return;
      case 'repoint':
        this.#repoint();
        return;
      case 'wait':
        // The quiet window is longer than any caller pauses. Agents send heartbeats far more often.
        this.nowMs += policy.quietWindowMs / 2;
        this.#call();
        for (const host of this.hosts) this.#heartbeat(host);
        this.nowMs += policy.quietWindowMs / 2;
        return;
      case 'add':
        this.#add();
        return;
      case 'reach':
        this.#reach(act.phase);
        return;
      default: {
        const host = this.hosts[act.host % Math.max(1, this.hosts.length)];
        if (host !== undefined) this.#hostAct(act.kind, host);
      }
    }
  }

  #reach(phase: Phase): void {
    for (let round = 0; round < 12 && this.rotation !== null && this.rotation.phase !== phase; round += 1) {
      for (const kind of ['load', 'probe hub', 'batch', 'call', 'wait'] as const) this.act({ kind });
      if (this.rotation?.phase === 'observe' || this.rotation?.phase === 'reverting') this.act({ kind: 'repoint' });
      for (let host = 0; host < this.hosts.length; host += 1) {
        for (const kind of ['deliver', 'probe', 'heartbeat'] as const) this.act({ kind, host });
      }
      this.act({ kind: 'advance' });
    }
  }

  #start(): void {
    if (this.rotation !== null) return;
    const request = { id: 'r', secret: 'api', reason: 'planned', deadlineMs: null, auto: 'all', batch: 1 } as const;
    const limits = { exclude: this.hosts.map(({ id }) => id), heartbeatMs: 1, deadlineMaxMs: 1_000 };
    const time = { nowMs: this.nowMs, aheadMs: 0, monotonicMs: 0 };
    const started = decideTokenStart(
      null,
      this.current,
      this.highest,
      { ...request, ...limits },
      this.#participants(),
      time,
    );
    this.rotation = { ...started, excluded: [] };
    this.highest = started.to;
    for (const host of this.hosts) host.switched = false;
    this.#enter();
  }

  #advance(): void {
    const { rotation } = this;
    if (rotation === null) return;
    const participants = this.#participants();
    if (!this.#decisions.isUnblocked(rotation, participants, this.nowMs)) return;
    if (!continuesAutomatically(rotation, [], participants)) return;
    const next = decideAdvance(rotation, [], rotation.phase, this.nowMs);
    this.rotation = next;
    this.#enter();
    if (isRunning(next)) return;
    this.current = next.phase === 'done' ? next.to : next.from;
    this.rotation = null;
  }

  #rollback(): void {
    if (this.rotation === null || phases[this.rotation.phase].rollback === null) return;
    this.rotation = decideRollback(this.rotation, this.nowMs);
    for (const host of this.hosts) host.switched = false;
    this.#enter();
  }

  /** Starts a phase: all hosts get new assignments, and earlier tests no longer count. */
  #enter(): void {
    this.#hubProbe = null;
    for (const host of this.hosts) this.#assign(host);
  }

  #batch(): void {
    if (this.rotation === null) return;
    const callers = this.#participants().filter(({ sends }) => sends);
    const batch = planBatch(this.rotation, callers, { batch: 1 });
    if (batch.kind !== 'switch') return;
    this.rotation = { ...this.rotation, canary: batch.canary };
    for (const host of this.hosts) {
      if (!batch.participants.includes(host.id)) continue;
      host.switched = true;
      this.#assign(host);
    }
  }

  #call(): void {
    this.#hubCounts.set(this.calls, (this.#hubCounts.get(this.calls) ?? 0) + 1);
    for (const { held, counts } of this.hosts) {
      if (held?.accept.includes(this.calls)) counts.set(this.calls, (counts.get(this.calls) ?? 0) + 1);
    }
  }

  /** An operator configures the program with the version that stays in use. */
  #repoint(): void {
    if (this.rotation === null || phases[this.rotation.phase].verifierAccepts.length < 2) return;
    this.calls = this.rotation.phase === 'observe' ? this.rotation.to : this.rotation.from;
  }

  #add(): void {
    const wanted = { accept: [], send: 0, revision: 0 };
    const nothing = {
      held: null,
      switched: false,
      seen: null,
      sendsOld: false,
      probe: null,
      record: null,
    };
    const id = `h${this.#added}`;
    this.#added += 1;
    this.hosts.push({ id, online: true, joined: false, wanted, ...nothing, counter: id, counts: new Map() });
  }

  #assign(host: ModelHost): void {
    const sets = this.#decisions.sets(this.rotation, this.current, host, true);
    if (sets.send === host.wanted.send && sets.accept.join() === host.wanted.accept.join()) return;
    Object.assign(host, {
      wanted: { ...sets, revision: host.wanted.revision + 1 },
      seen: null,
      sendsOld: false,
      probe: null,
    });
  }

  #hostAct(kind: Extract<TokenAct, { host: number }>['kind'], host: ModelHost): void {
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
        if (!host.online || host.joined) return;
        host.joined = true;
        this.#assign(host);
        return;
      case 'deliver':
        if (host.online && host.joined) host.held = host.wanted;
        return;
      case 'crash':
        // The counts of uses are lost.
        Object.assign(host, { counter: `${host.counter}'`, counts: new Map() });
        return;
      case 'probe':
        if (!host.online || host.held?.revision !== host.wanted.revision) return;
        host.probe = { ...probeOf(host.held.accept, this.highest), revision: host.held.revision };
        return;
      case 'heartbeat':
        this.#heartbeat(host);
    }
  }

  #heartbeat(host: ModelHost): void {
    const { held, wanted } = host;
    if (!host.online || held === null) return;
    this.#hubCounts.set(held.send, (this.#hubCounts.get(held.send) ?? 0) + 1);
    if (held.revision === wanted.revision) host.seen = held.send;
    else if (host.seen !== null && held.send !== host.seen) host.sendsOld = true;
    if (this.rotation === null) return;
    const count = host.counts.get(retiringVersion(this.rotation)) ?? 0;
    host.record = noteReport(host.record, { recorder: host.counter, count }, this.nowMs, policy.reportedWithinMs);
  }

  #replicaAccepts(): readonly number[] {
    return this.rotation === null ? [this.current] : this.#decisions.replicaAccepts(this.rotation, true);
  }

  #participants(): readonly Participant[] {
    const hosts = this.hosts.map((host) =>
      participant(host.id, {
        status: host.joined ? 'active' : 'invited',
        fresh: host.online,
        pin: host.joined ? 'usable' : 'none',
        provenVersion: host.seen,
        sendsOld: host.sendsOld,
        switched: this.rotation !== null && host.wanted.send === this.rotation.to,
        probe: host.probe?.revision === host.wanted.revision ? host.probe : null,
        evidence: host.record,
      }),
    );
    const count = this.rotation === null ? 0 : (this.#hubCounts.get(retiringVersion(this.rotation)) ?? 0);
    // The hub records all the time, not only when it is observed.
    const before = this.#hubRecord === null ? null : { ...this.#hubRecord, untilMs: this.nowMs };
    const report = { recorder: this.rotation?.phase ?? '', count };
    this.#hubRecord = noteReport(before, report, this.nowMs, policy.reportedWithinMs);
    return [replica({ probe: this.#hubProbe, evidence: this.#hubRecord }), ...hosts, caller('caller:cron')];
  }
}

function probeOf(accepts: readonly number[], highest: number): Probe {
  const all = Array.from({ length: highest }, (_, n) => n + 1);
  return { accepts, refuses: all.filter((version) => !accepts.includes(version)), randomRefused: true };
}
