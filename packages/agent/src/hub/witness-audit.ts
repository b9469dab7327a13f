/**
 * Makes the agent a witness of the hub's audit log, so that the hub cannot rewrite the log unnoticed. In its
 * heartbeats, the agent regularly asks for an audit checkpoint, which is the hub's signature over the current end of
 * the log. The agent keeps the newest one, and raises an alarm if a later log does not extend it, or if the hub
 * withholds the proof for too long. An audit reset, which an operator signs with the hub's root key, lets the agent
 * accept a changed log.
 */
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

/** The agent asks for an audit checkpoint once in this many successful heartbeats. */
export const AUDIT_CHECK_HEARTBEATS = 6;
/** The minimum interval between disk writes whose only purpose is to store a newer audit checkpoint. */
const AUDIT_WRITE_MS = 300_000;
/** The maximum that the time between two responses adds toward `limits.auditProofOverdueMs`. */
const AUDIT_PROOF_GAP_MS = 90_000;

/**
 * Returns the log size of the kept checkpoint (0 without one) if the next heartbeat should ask for an audit checkpoint,
 * and `undefined` otherwise. While a proof is outstanding, every heartbeat asks.
 */
export function auditSizeToSend({ audit, heartbeats }: AgentState): number | undefined {
  // Count successful heartbeats instead of requests, so that the hub cannot avoid a check by failing that request.
  const isDue = audit.waiting !== undefined || (heartbeats.get('ok') ?? 0) % AUDIT_CHECK_HEARTBEATS === 0;
  return isDue ? (audit.witness.kept?.size ?? 0) : undefined;
}

/**
 * Evaluates the audit part (`json`) of a heartbeat response, and returns the new in-memory state, the state to store,
 * and the log lines. Changes nothing if the heartbeat did not ask for a checkpoint. `next` is the same object as
 * `durable` if no write is needed. A changed alarm or a reset is always written at once.
 */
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
  const waiting = extendWait(before, now);
  const isOverdue = waiting !== undefined && waiting.forMs >= limits.auditProofOverdueMs;
  const afterVerdict = applyAuditVerdict(before.witness, verdict, answer, { nowMs: now.wallMs, isOverdue });
  const witness = applyAuditReset(afterVerdict, answer.reset);
  const isProved = verdict === 'consistent' && witness.alarm === undefined;
  const isReset = witness !== afterVerdict;
  const checkedAtMs = isProved ? now.wallMs : before.checkedAtMs;

  const stored = durable.audit;
  const isUrgent = witness.alarm !== stored?.alarm || witness.resetAtMs !== stored?.resetAtMs;
  const mayWrite = now.monotonicMs - (before.writtenAtMs ?? Number.NEGATIVE_INFINITY) >= AUDIT_WRITE_MS;
  const shouldWrite = isUrgent || (witness.kept !== stored?.kept && (mayWrite || durable !== state.durable));
  return {
    audit: {
      witness,
      // A reset restarts the wait. During an alarm that only a reset can clear, the agent asks at the normal interval.
      waiting: isProved || isReset || isFinal(witness) ? undefined : waiting,
      checkedAtMs: isReset ? undefined : checkedAtMs,
      writtenAtMs: shouldWrite ? now.monotonicMs : before.writtenAtMs,
    },
    next: shouldWrite ? { ...durable, audit: witness } : durable,
    logs: [...alarmLines(before.witness, afterVerdict), ...resetLines(afterVerdict, witness)],
  };
}

/**
 * Adds the time since the last response to the wait for a proof. Returns `undefined` for a host that has no checkpoint
 * yet: its hub may be of version 0.1.0, and a hostile hub could show it any log anyway. An outage counts only in part,
 * because even a healthy hub has no proof ready in its first response.
 */
function extendWait({ witness, waiting }: AuditMemory, { monotonicMs }: Moment): AuditMemory['waiting'] {
  if (witness.kept === undefined) return undefined;
  const { forMs = 0, atMs = monotonicMs } = waiting ?? {};
  return { forMs: forMs + Math.min(monotonicMs - atMs, AUDIT_PROOF_GAP_MS), atMs: monotonicMs };
}

/** Returns whether there is an alarm that only a reset can clear. A later proof clears the alarm `withheld`. */
function isFinal({ alarm }: Witness): boolean {
  return alarm !== undefined && alarm.reason !== 'withheld';
}

/** Returns the error code for the reason of an alarm. */
export function alarmCode(reason: AuditAlarm) {
  return `audit_log_${reason}` as const;
}

/** Returns the kept checkpoint, the time of the last successful check and any alarm, for the agent's status. */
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

/** Returns a log line if the alarm has changed. A new alarm logs both checkpoints, so the evidence survives a reset. */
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
