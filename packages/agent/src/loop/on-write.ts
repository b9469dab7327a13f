/**
 * Handles the result of writing the agent's durable state to disk, for `tick`. The agent starts to use a delivery (the
 * hub's message with new versions of a secret) only once it is on disk. After a failed write, the agent keeps its
 * previous state, except for a few parts that it can obtain again.
 */
import { limits } from '@rollcall/core/limits';
import { isDrop, NOTHING } from '@rollcall/core/seal';
import { refuseUnwritten } from '../deliveries/apply-deliveries.ts';
import { narrowAfterWrite } from '../deliveries/assignments-in-use.ts';
import { freshBearerMemory } from '../hub/bearer.ts';
import { hubIndexFor } from '../hub/hub-addresses.ts';
import { rememberWrite } from '../identities/certificates.ts';
import type { AgentEvent, AgentState, LogAction, Moment, TickResult, Write } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';
import { ask, bearerToSend, nextAction } from './next-action.ts';
import { assertActivity, wait } from './step.ts';

/**
 * Makes the written state the current one, and logs what changed. Then continues immediately or waits, as the write
 * requested.
 */
export function onPersisted(before: AgentState, now: Moment): TickResult {
  const writing = assertActivity(before, 'persisting');
  const { diskProblem, checksDisk: _checksDisk, toRedeem, keyToJoin, ...rest } = before;
  const hasNoUnstoredJoin = toRedeem === undefined || writing.next.joining?.token === toRedeem.token;
  const erasedKeys = before.durable.hostKeys.length - writing.next.hostKeys.length;
  const hasDropped = writing.secrets.some((secret) => writing.next.assignments.get(secret)?.send === NOTHING);
  const state: AgentState = {
    ...rest,
    // The state is stored in two alternating files. The other file still contains the erased keys or the removed
    // secret, so the next response must cause a write too.
    ...(erasedKeys > 0 || hasDropped ? { checksDisk: true as const } : {}),
    durable: writing.next,
    narrowed: narrowAfterWrite(before, writing, writing.next.assignments),
    onDisk: true,
    hubIndex: hubIndexFor(before, writing.next),
    ...(hasNoUnstoredJoin ? {} : { toRedeem }),
    ...(hasNoUnstoredJoin || keyToJoin === undefined ? {} : { keyToJoin }),
    renewals: rememberWrite(before, writing.next, now),
    bearer: writing.secrets.includes('master') ? freshBearerMemory : before.bearer,
  };
  const logs = [
    ...diskRecoveryLine(diskProblem),
    ...joinedLine(before, writing),
    ...appliedLines(writing),
    ...erasedLine(erasedKeys),
  ];
  if (!writing.continueImmediately) return wait({ ...state, sentEarly: false }, writing.wakeAtMs, logs);
  if (writing.isRenewal === true) return nextAction(state, now, logs);
  // Send one heartbeat early to confirm the delivery to the hub. Slow down if the hub delivers something new in every
  // response.
  if (!before.sentEarly) return nextAction({ ...state, sentEarly: writing.secrets.length > 0 }, now, logs);
  const pacedMs = now.monotonicMs + limits.backoffFirstMs;
  return wait({ ...state, sentEarly: false }, Math.min(writing.wakeAtMs, pacedMs), logs);
}

/**
 * Handles a failed write. Keeps the previous state, except for the parts in `keepInMemory`, and records the error for
 * the next heartbeat. The hub then repeats the deliveries.
 */
export function onPersistFailed(
  before: AgentState,
  now: Moment,
  { code, cause }: Extract<AgentEvent, { readonly type: 'persist_failed' }>,
): TickResult {
  const writing = assertActivity(before, 'persisting');
  const durable = keepInMemory(before.durable, writing);
  const state: AgentState = {
    ...before,
    ...(durable === before.durable ? {} : { durable, checksDisk: true, renewals: rememberWrite(before, durable, now) }),
    narrowed: narrowAfterWrite(before, writing, durable.assignments),
    diskProblem: code,
    hubIndex: hubIndexFor(before, durable),
    sentEarly: false,
    refused: refuseUnwritten(before.refused, writing.refusedBefore, writing.secrets, code),
  };
  const message = 'the agent failed to write its state and keeps the previous state; check the disk';
  // A broken disk fails on every heartbeat. Log an error the first time, and whenever a delivery is lost.
  const isKnown = before.diskProblem === code && writing.secrets.length === 0;
  const log: LogAction = { type: 'log', level: isKnown ? 'debug' : 'error', message, fields: { code, cause } };
  if (writing.isRenewal === true) return ask(state, now, [log]);
  if (!writing.isStartupWrite) return wait(state, writing.wakeAtMs, [log]);
  // The join needs a writable disk, but heartbeats with the existing credential do not.
  if (before.onDisk && bearerToSend(state, now) !== undefined) return ask(state, now, [log]);
  return wait({ ...state, failures: before.failures + 1 }, writing.wakeAtMs, [log]);
}

/**
 * Returns `before` plus the parts of a failed write that the agent uses anyway: certificate renewals, revocations, the
 * trust bundle, and the hub's keys and addresses. A host with a full disk must still recognize the hub and renew its
 * certificates, and it can obtain these parts again after a restart.
 */
function keepInMemory(before: DurableState, { next, isRenewal }: Write): DurableState {
  if (isRenewal === true) return next;
  const { revocations } = next;
  const durable = revocations === undefined || revocations === before.revocations ? before : { ...before, revocations };
  const { knownSpki, hubKeySerial, bundle, roots, statements, advertised, formerHubs } = next;
  const trust = bundle === undefined || bundle === durable.bundle ? undefined : { bundle, roots };
  if (trust === undefined && knownSpki === durable.knownSpki && advertised === durable.advertised) return durable;
  const addresses = { ...(advertised && { advertised }), ...(formerHubs && { formerHubs }) };
  return { ...durable, ...trust, ...addresses, knownSpki, hubKeySerial, statements };
}

function diskRecoveryLine(problem: AgentState['diskProblem']): readonly LogAction[] {
  if (problem === undefined) return [];
  return [{ type: 'log', level: 'info', message: 'the state can be written again', fields: { code: problem } }];
}

function erasedLine(count: number): readonly LogAction[] {
  return count > 0
    ? [{ type: 'log', level: 'info', message: 'the agent erased former host keys', fields: { count } }]
    : [];
}

function joinedLine({ durable }: AgentState, { next }: Write): readonly LogAction[] {
  const isRedeemed = next.redeemed.length > 0 && next.redeemed.at(-1) !== durable.redeemed.at(-1);
  return isRedeemed ? [{ type: 'log', level: 'info', message: 'joined', fields: { host: next.host } }] : [];
}

function appliedLines({ next, secrets }: Write): readonly LogAction[] {
  return secrets.map((secret) => {
    const { epoch, revision, send = NOTHING } = next.assignments.get(secret) ?? {};
    const isDropped = isDrop({ send });
    return {
      type: 'log',
      level: 'info',
      message: isDropped
        ? 'a secret was removed from this host'
        : 'the agent applied a delivery of secrets from the hub',
      fields: { of: secret, epoch, revision, ...(isDropped ? {} : { send }) },
    };
  });
}
