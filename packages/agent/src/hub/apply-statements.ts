/** Reads the hub's statements, which are signed but not encrypted: its TLS keys and its accepted master key versions. */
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

/** How often an agent saves the time of a statement that did not change. */
const STATEMENT_TIME_KEPT_MS = 3_600_000; // 1 h

export interface AppliedStatements {
  /** The same object as before if no write is needed. */
  readonly next: DurableState;
  /** The latest statement times, including those not yet written. */
  readonly seen: ReadonlyMap<string, StatementTime>;
  /** The versions that the hub accepts. Absent if the statements contain no new confirmation. */
  readonly inForce?: MasterVersionsInForce;
  readonly logs: readonly LogAction[];
}

export type MasterVersionsInForce = Omit<Confirmation, 'monotonicMs'>;

/** `isConfirmed`: whether the hub has confirmed its master key versions since the agent started. */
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
      const take = kinds.get(statement.kind);
      const last = seen.get(statement.kind);
      // The hub signs only once a minute, so after a restart accept the last statement one more time.
      const isFirst = statement.kind === IN_FORCE && !isConfirmed && isSame(statement, last);
      const sequence = statement.kind === TRUST_BUNDLE ? sequenceOf(statement.body) : undefined;
      // The hub repeats the bundle while the host lacks it, for example after a failed write or a join. A hub that has
      // crashed may sign it with an earlier time.
      const isLost = next.bundle === undefined && statement.epoch === last?.epoch && sequence === last.sequence;
      const isRepeated = statement.kind === TRUST_BUNDLE && (isSame(statement, last) || isLost);
      if (take === undefined || !(isLater(statement, last, sequence) || isFirst || isRepeated)) continue;
      const taken = take(next, statement.body);
      if (statement.kind === IN_FORCE) inForce = readInForce(statement);
      seen = new Map(seen).set(statement.kind, {
        serial: statement.hubKeySerial,
        epoch: statement.epoch,
        timeMs: statement.timeMs,
        ...(sequence === undefined ? {} : { sequence }),
      });
      next = withSerial(taken, statement.hubKeySerial);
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
  const needsWrite = next !== durable || isAhead(seen, durable.statements);
  return {
    next: needsWrite ? { ...next, statements: seen } : durable,
    seen,
    ...(inForce === undefined ? {} : { inForce }),
    logs,
  };
}

export const IN_FORCE = 'master-version-in-force';

/** Unknown kinds are ignored. Each handler returns the same state object if nothing changed. */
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

/** Rejects replayed statements. The epoch takes precedence, because restoring the hub may also set its clock back. */
function isLater(
  { hubKeySerial, epoch, timeMs }: VerifiedStatement,
  last: StatementTime | undefined,
  sequence?: number,
): boolean {
  // An attacker with the old hub key may have signed an epoch that the hub never reaches.
  if (last === undefined || hubKeySerial > last.serial) return true;
  // A replica that is behind signs an old bundle with a new time.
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
function isAhead(seen: ReadonlyMap<string, StatementTime>, written: ReadonlyMap<string, StatementTime>): boolean {
  return [...seen].some(([kind, { epoch, timeMs }]) => {
    const last = written.get(kind);
    return last === undefined || epoch > last.epoch || timeMs - last.timeMs >= STATEMENT_TIME_KEPT_MS;
  });
}
