/** Asks the hub for audit checkpoints, keeps the newest, and raises the alarm if the hub's log does not extend it. */
import {
  type AuditAlarm,
  applyAuditReset,
  applyAuditVerdict,
  judgeAuditAnswer,
  readAuditAnswer,
  type Witness,
} from '@rollcall/core/audit';
import { errorTable } from '@rollcall/core/errors';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { AuditStatus } from '@rollcall/protocol';
import type { AgentState, AuditMemory, LogAction, Moment } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';

/** An agent asks for an audit checkpoint in one of this many heartbeats. */
export const AUDIT_CHECK_HEARTBEATS = 6;
/** The shortest time between two writes of an agent that only store a newer audit checkpoint. */
const AUDIT_WRITE_MS = 300_000;
/** The time between two responses counts toward `limits.auditProofOverdueMs` only up to this. */
const AUDIT_PROOF_GAP_MS = 90_000;

/** The size of the kept log, if the next heartbeat asks for an audit checkpoint. */
export function auditSizeToSend({ audit, heartbeats }: AgentState): number | undefined {
  // Counts responses instead of requests, so that the hub cannot skip a question by failing it.
  const isDue = audit.waiting !== undefined || (heartbeats.get('ok') ?? 0) % AUDIT_CHECK_HEARTBEATS === 0;
  return isDue ? (audit.witness.kept?.size ?? 0) : undefined;
}

/** `next` is the same object as `durable` if no write is needed. */
export function witnessAudit(
  state: AgentState,
  durable: DurableState,
  json: JsonValue | undefined,
  now: Moment,
): { readonly audit: AuditMemory; readonly next: DurableState; readonly logs: readonly LogAction[] } {
  const before = state.audit;
  if (auditSizeToSend(state) === undefined) return { audit: before, next: durable, logs: [] };
  const answer = readAuditAnswer(json, durable);
  const verdict = judgeAuditAnswer(before.witness, answer);
  const waiting = waitLonger(before, now);
  const isOverdue = waiting !== undefined && waiting.forMs >= limits.auditProofOverdueMs;
  const judged = applyAuditVerdict(before.witness, verdict, answer, { nowMs: now.wallMs, isOverdue });
  const witness = applyAuditReset(judged, answer.reset);
  const isProved = verdict === 'consistent' && witness.alarm === undefined;
  const isReset = witness !== judged;
  const checkedAtMs = isProved ? now.wallMs : before.checkedAtMs;

  const stored = durable.audit;
  const isUrgent = witness.alarm !== stored?.alarm || witness.resetAtMs !== stored?.resetAtMs;
  const mayWrite = now.monotonicMs - (before.writtenAtMs ?? Number.NEGATIVE_INFINITY) >= AUDIT_WRITE_MS;
  const writes = isUrgent || (witness.kept !== stored?.kept && (mayWrite || durable !== state.durable));
  return {
    audit: {
      witness,
      // A reset starts the wait again. With an alarm that only a reset ends, the agent asks at the normal pace.
      waiting: isProved || isReset || isFinal(witness) ? undefined : waiting,
      checkedAtMs: isReset ? undefined : checkedAtMs,
      writtenAtMs: writes ? now.monotonicMs : before.writtenAtMs,
    },
    next: writes ? { ...durable, audit: witness } : durable,
    logs: [...alarmLines(before.witness, judged), ...resetLines(judged, witness)],
  };
}

/**
 * A host that has seen no log waits for nothing: its hub may be of version 0.1.0, and a hostile hub could show it any log
 * anyway. An outage counts only in part, because even a healthy hub has no proof ready in its first response.
 */
function waitLonger({ witness, waiting }: AuditMemory, { monotonicMs }: Moment): AuditMemory['waiting'] {
  if (witness.kept === undefined) return undefined;
  const { forMs = 0, atMs = monotonicMs } = waiting ?? {};
  return { forMs: forMs + Math.min(monotonicMs - atMs, AUDIT_PROOF_GAP_MS), atMs: monotonicMs };
}

function isFinal({ alarm }: Witness): boolean {
  return alarm !== undefined && alarm.reason !== 'withheld';
}

export function alarmCode(reason: AuditAlarm) {
  return `audit_log_${reason}` as const;
}

export function describeAudit({ witness: { kept, alarm }, checkedAtMs }: AuditMemory): AuditStatus {
  return {
    size: kept?.size ?? 0,
    checkpoint: kept?.signed ?? null,
    checkedAt: checkedAtMs === undefined ? null : new Date(checkedAtMs).toISOString(),
    alarm:
      alarm === undefined
        ? null
        : { reason: alarm.reason, at: new Date(alarm.atMs).toISOString(), checkpoint: alarm.shown ?? null },
  };
}

/** The line has both audit checkpoints, so that the evidence outlives a reset. */
function alarmLines(before: Witness, { kept, alarm }: Witness): LogAction[] {
  if (alarm === before.alarm) return [];
  if (alarm === undefined)
    return [{ type: 'log', level: 'info', message: 'the hub has again proved that its audit log is unchanged' }];
  const code = alarmCode(alarm.reason);
  const { text, hint } = errorTable[code];
  const fields = { code, hint, kept: kept?.signed?.note ?? '', shown: alarm.shown?.note ?? '' };
  return [{ type: 'log', level: 'error', message: text, fields }];
}

function resetLines(before: Witness, after: Witness): LogAction[] {
  if (after === before) return [];
  const fields = { formerRecords: before.kept?.size ?? 0, records: after.kept?.size ?? 0 };
  return [
    {
      type: 'log',
      level: 'warn',
      message: 'an operator reset the audit log with the hub’s root key; check that your team signed the reset',
      fields,
    },
  ];
}
