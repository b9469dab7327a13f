/**
 * Verifies and applies the statements in a response from the hub. A statement is a message that the hub signs but does
 * not encrypt. There are three kinds: the hub's addresses and TLS keys, the trust bundle (the CA roots), and the
 * versions of the fleet's master key that the hub accepts.
 *
 * To detect replays, the agent remembers the position of the last statement of each kind: the serial number of the
 * hub's signing key, the epoch (which increases when the hub is restored), and the time.
 */
import { equalBytes } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { readTlsKeys, type VerifiedStatement, verifyStatement } from '@rollcall/core/seal';
import { applyTrustBundle, sequenceOf, TRUST_BUNDLE } from '../identities/trust-bundle.ts';
import type { Confirmation, LogAction } from '../state/agent-state.ts';
import type { DurableState, StatementTime } from '../state/durable-state.ts';
import { withAdvertised } from './hub-addresses.ts';

/** If nothing else changes, a statement's time is written to disk only once it is this far ahead of the stored time. */
const STATEMENT_TIME_KEPT_MS = 3_600_000; // 1 h

export interface AppliedStatements {
  /** The state to store. It is the same object as before if no write is needed. */
  readonly next: DurableState;
  /** The latest statement times, including those not yet written. */
  readonly seen: ReadonlyMap<string, StatementTime>;
  /** The master key versions that the hub accepts. Absent if the statements contain no new confirmation. */
  readonly inForce?: MasterVersionsInForce;
  readonly logs: readonly LogAction[];
}

export type MasterVersionsInForce = Omit<Confirmation, 'monotonicMs'>;

/**
 * Applies the valid statements that are newer than those in `seenBefore`, and returns the resulting state without
 * writing it. Replayed statements and unknown kinds are ignored. An invalid statement produces a warning in `logs`, and
 * does not affect the others. `isConfirmed` says whether the hub has confirmed its master key versions since the agent
 * started.
 */
export function applyStatements(
  durable: DurableState,
  seenBefore: ReadonlyMap<string, StatementTime>,
  statements: readonly JsonValue[],
  isConfirmed = false,
): AppliedStatements {
  let next = durable;
  let seen = seenBefore;
  let inForce: MasterVersionsInForce | undefined;
  const logs: LogAction[] = [];
  for (const json of statements) {
    try {
      const statement = verifyStatement(json, { hubRoot: next.hubRoot, highestSerial: next.hubKeySerial });
      const apply = kinds.get(statement.kind);
      const last = seen.get(statement.kind);
      // The hub signs only once a minute, so after a restart accept the last statement one more time.
      const isFirstConfirmation = statement.kind === IN_FORCE && !isConfirmed && isSame(statement, last);
      const sequence = statement.kind === TRUST_BUNDLE ? sequenceOf(statement.body) : undefined;
      // The hub repeats the bundle while the host lacks it, for example after a failed write or a join. A hub that has
      // crashed may sign it with an earlier time.
      const isMissingBundle =
        next.bundle === undefined && statement.epoch === last?.epoch && sequence === last.sequence;
      const isRepeated = statement.kind === TRUST_BUNDLE && (isSame(statement, last) || isMissingBundle);
      if (apply === undefined) continue;
      const isAcceptable = isLater(statement, last, sequence) || isFirstConfirmation || isRepeated;
      if (!isAcceptable) continue;
      const applied = apply(next, statement.body);
      if (statement.kind === IN_FORCE) inForce = readInForce(statement);
      seen = new Map(seen).set(statement.kind, {
        serial: statement.hubKeySerial,
        epoch: statement.epoch,
        timeMs: statement.timeMs,
        ...(sequence === undefined ? {} : { sequence }),
      });
      next = withSerial(applied, statement.hubKeySerial);
    } catch (error) {
      if (!isRollcallError(error)) throw error;
      logs.push({
        type: 'log',
        level: 'warn',
        message: 'the agent rejected a signed statement from the hub; look up the code in docs/reference/errors.md',
        fields: { code: error.code },
      });
    }
  }
  const needsWrite = next !== durable || areStoredTimesStale(seen, durable.statements);
  return {
    next: needsWrite ? { ...next, statements: seen } : durable,
    seen,
    ...(inForce === undefined ? {} : { inForce }),
    logs,
  };
}

/** The kind of statement that confirms which master key versions the hub accepts. */
export const IN_FORCE = 'master-version-in-force';

/** The handler for each kind of statement. A handler returns the same state object if nothing has changed. */
const kinds: ReadonlyMap<string, (durable: DurableState, body: JsonObject) => DurableState> = new Map([
  ['tls-spki', applyTlsSpki],
  [TRUST_BUNDLE, applyTrustBundle],
  // Kept only in memory, so every restart needs a new confirmation.
  [IN_FORCE, (durable: DurableState) => durable],
]);

const inForceBody = decode.object({
  /** The versions that the hub accepted when it signed. */
  masterVersions: decode.list(decode.integer(), limits.acceptedVersions),
  gracePeriodMs: decode.optional(decode.integer()),
});

function readInForce({ body, timeMs }: VerifiedStatement): MasterVersionsInForce {
  const { masterVersions, gracePeriodMs } = inForceBody(body, 'body');
  return { masterVersions, hubTimeMs: timeMs, ...(gracePeriodMs !== undefined && { windowMs: gracePeriodMs }) };
}

/** Stores the hub's addresses, and its current and next TLS key. The agent rejects every other key. */
function applyTlsSpki(durable: DurableState, body: JsonObject): DurableState {
  const knownSpki = readTlsKeys(body);
  const isSame =
    knownSpki.length === durable.knownSpki.length &&
    knownSpki.every((spki, index) => equalBytes(spki, durable.knownSpki[index] as Uint8Array));
  return withAdvertised(isSame ? durable : { ...durable, knownSpki }, body);
}

/**
 * Returns whether a statement is newer than `last`, and so is not a replay. A newer signing key always wins. Otherwise,
 * it compares the epoch, then the trust bundle's sequence number, and then the time. The epoch comes before the time
 * because restoring the hub may also set its clock back.
 */
function isLater(
  { hubKeySerial, epoch, timeMs }: VerifiedStatement,
  last: StatementTime | undefined,
  sequence?: number,
): boolean {
  // A newer key overrides the epoch, because an attacker with the old key may have signed one that the hub never
  // reaches.
  if (last === undefined || hubKeySerial > last.serial) return true;
  // A hub replica that lags behind may sign an old bundle with a new time.
  const stepsAhead = sequence === undefined || last.sequence === undefined ? 0 : sequence - last.sequence;
  if (epoch === last.epoch && stepsAhead !== 0) return stepsAhead > 0;
  return epoch > last.epoch || (epoch === last.epoch && timeMs > last.timeMs);
}

function isSame({ epoch, timeMs }: VerifiedStatement, last: StatementTime | undefined): boolean {
  return last !== undefined && epoch === last.epoch && timeMs === last.timeMs;
}

function withSerial(durable: DurableState, serial: number): DurableState {
  return serial > durable.hubKeySerial ? { ...durable, hubKeySerial: serial } : durable;
}

/** Whether the stored times are stale enough to need a write. Stale times would allow replays after a restart. */
function areStoredTimesStale(
  seen: ReadonlyMap<string, StatementTime>,
  written: ReadonlyMap<string, StatementTime>,
): boolean {
  return [...seen].some(([kind, { epoch, timeMs }]) => {
    const last = written.get(kind);
    return last === undefined || epoch > last.epoch || timeMs - last.timeMs >= STATEMENT_TIME_KEPT_MS;
  });
}
