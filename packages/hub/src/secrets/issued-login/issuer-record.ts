/**
 * Stores and presents the hub's record of a secret's issuer. An issuer is the part of one agent that creates and
 * disables the credentials of a database login or an API key. The record contains the issuer's host and its last report
 * (`evidence`), and no credential.
 */

import { awaitsValue, type IssuerState } from '@rollcall/core/internal/awaited-value';
import { describeUnknown } from '@rollcall/core/internal/unknown-credentials';
import { isSilent } from '@rollcall/core/issuers';
import { isRunning, type Rotation, stayingVersion } from '@rollcall/core/rotation';
import type { IssuerRow } from '@rollcall/protocol';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Vault } from '../../database/vault.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';

export interface IssuerRecord extends IssuerState {
  /** Absent if the secret had its issuer before Rollcall 0.4. The checks that later releases added then only warn. */
  readonly isStrict?: boolean | undefined;
  /**
   * When an operator retired the issuer. The record is kept, because without it the hub would rotate the secret to a
   * random value.
   */
  readonly retiredAtMs?: number | undefined;
}

/** The maximum length of the `problem` field in responses. */
const PROBLEM_CHARACTERS = 1_000;

const issuerRecords = keyedRecord<IssuerRecord>('issuer');

/**
 * Returns the secret's issuer record, or `undefined` if it has no issuer. Throws `store_unreadable` if it is damaged.
 */
export function findIssuer(
  { vault }: Pick<Basics, 'vault'>,
  db: Db,
  secret: string,
): Promise<IssuerRecord | undefined> {
  return issuerRecords.find(db, vault, secret);
}

/** Inserts or replaces the secret's issuer record. */
export function writeIssuer(tx: Tx, vault: Vault, secret: string, record: IssuerRecord): Promise<void> {
  return issuerRecords.write(tx, vault, secret, record);
}

/** Deletes the secret's issuer record, if any. */
export function deleteIssuer(tx: Tx, secret: string): Promise<void> {
  return issuerRecords.delete(tx, secret);
}

/** Returns all issuer records with their secrets. A damaged record is returned as `'unreadable'`. */
export function listIssuers(db: Db, vault: Vault): ReturnType<KeyedRecord<IssuerRecord>['list']> {
  return issuerRecords.list(db, vault);
}

/**
 * Returns whether the issuer's host is evicted, suspended or no longer registered. The hub sends no instructions to
 * such a host, however recent its last report is. An unknown host counts only once the registry is fully loaded.
 */
export function isIssuerGone({ registry }: Pick<Caches, 'registry'>, { host }: IssuerRecord): boolean {
  const status = registry.get(host)?.status;
  return status === undefined ? registry.isLoaded : status === 'evicted' || status === 'suspended';
}

/** Marks the secret's issuer as retired. Does nothing if the secret has no issuer. */
export async function retireIssuer(hub: Basics, tx: Tx, secret: string): Promise<void> {
  const issuer = await findIssuer(hub, tx, secret);
  if (issuer !== undefined) await writeIssuer(tx, hub.vault, secret, { ...issuer, retiredAtMs: hub.clock.now() });
}

/** Returns whether an operator has retired the issuer. A later report from the issuer cancels the retirement. */
export function isIssuerRetired({ retiredAtMs, evidence }: IssuerRecord): boolean {
  return retiredAtMs !== undefined && retiredAtMs >= (evidence?.atMs ?? 0);
}

/** Returns the cause and the hint for an error about an issuer whose host is gone. */
export function describeGoneIssuer(secret: string, { host }: IssuerRecord): { cause: string; hint: string } {
  return {
    cause: `its host ${host} is evicted, suspended or no longer registered`,
    hint: `List ${secret} under \`issuers\` on another host, restart that agent, and run \`rollcall secret issuer ${secret} NEW_HOST\`.`,
  };
}

/**
 * Returns the `issuer` field for API responses, with the issuer's problem and warnings, or `{}` without an issuer.
 * `newest` is the secret's newest rotation.
 */
export function showIssuer(
  secret: string,
  record: IssuerRecord | undefined,
  nowMs: number,
  newest?: Rotation,
): { issuer?: IssuerRow } {
  if (record === undefined) return {};
  const { host, evidence } = record;
  const unknownCredentials = evidence?.unknown?.filter(({ isRetiring }) => !isRetiring).length ?? 0;
  const found = isIssuerRetired(record) ? undefined : findProblem(secret, record, nowMs);
  const warnings = [...warnOfSecondLogin(secret, record, newest), ...(evidence?.warnings ?? [])];
  return {
    issuer: {
      host,
      ...(evidence && { kind: evidence.kind, reportedAt: toTime(evidence.atMs) }),
      ...(awaitsValue(newest) && { requestedAt: toTime(newest.startedAtMs) }),
      ...(found && { problemCode: found.code, problem: found.text.slice(0, PROBLEM_CHARACTERS) }),
      ...(found === undefined && evidence?.waiting && { waitsFor: evidence.waiting.cause }),
      ...(warnings.length > 0 && { warnings }),
      ...(unknownCredentials > 0 && { unknownCredentials }),
    },
  };
}

/**
 * Returns a warning if programs still use the temporary login although no rotation is running. That happens when the
 * second pass, which moves them back to the original login, was rolled back or lost, or when an operator has only just
 * enabled the return to the original login.
 */
function warnOfSecondLogin(
  secret: string,
  { evidence, oldPasswords }: IssuerRecord,
  newest: Rotation | undefined,
): string[] {
  if (newest === undefined || isRunning(newest)) return [];
  // Ignore evidence from another rotation or phase.
  if (evidence?.rotation !== newest.id || evidence.phase !== newest.phase) return [];
  // The hub finishes a temporary move (`detour`) by itself.
  if (oldPasswords?.detour !== undefined) return [];
  const { original } = evidence;
  if (!original?.returns || !original.away.includes(stayingVersion(newest))) return [];
  // After the return to the original login, a session that was opened with the leaked password would look like one with
  // the new password.
  const mayLiveOn = newest.reason === 'leak' && evidence.usage?.gaps.some(({ code }) => code === 'sessions_unseen');
  const first = mayLiveOn
    ? 'first close any sessions with the leaked password that the issuer cannot see, and then '
    : '';
  return [
    `Programs are still using the temporary login. To move them back to ${original.login}, ${first}run \`rollcall rotation start ${secret}\`.`,
  ];
}

function findProblem(
  secret: string,
  { evidence, failure }: IssuerRecord,
  nowMs: number,
): { code: string; text: string } | undefined {
  if (evidence === undefined || isSilent(evidence, nowMs))
    return {
      code: 'issuer_silent',
      text: 'no recent report; check that the agent is running and lists this secret under issuers',
    };
  const text =
    evidence.problem ??
    (failure && `the last rotation could not obtain a new version: ${failure}`) ??
    evidence.obstacle;
  const unknown = describeUnknown(secret, evidence);
  if (unknown === undefined) return text === undefined ? undefined : { code: 'issuer_problem', text };
  if (text === undefined) return { code: 'unknown_credentials', text: unknown };
  // After a restore, the unknown credential explains why the hub's own version fails.
  return { code: 'issuer_problem', text: `${unknown}. The issuer also reports: ${text}` };
}
