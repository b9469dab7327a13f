/**
 * Builds what a running hub reports about itself to `rollcall hub status` and `rollcall doctor`: its version and
 * addresses, its replicas and keys, its self-checks, the problems of hosts, and tests of its KMS keys.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import type { HubRootFile } from '@rollcall/core/keys';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import { type HubRootFileJson, type HubStatusAnswer, routes } from '@rollcall/protocol';
import type { HubDiagnosis, PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { isKmsFailure } from '../../adapters/kms/open-kms-key.ts';
import { digestOfWrappedKek, unwrapKek } from '../../adapters/wrapped-kek.ts';
import type { Using } from '../../hub.ts';
import { checkOldAgents } from '../../legacy/old-agents.ts';
import { listReplicas } from '../../operations/replicate/sync-replica.ts';
import { showReadiness } from '../../operations/rotate/show-rotation.ts';
import { readContents, whyUnreadable } from './database-contents.ts';
import { checkHosts } from './host-checks.ts';
import { showLenience } from './lenience.ts';
import { isDatabaseSilent, type SelfChecks } from './self-checks.ts';

/** The version, and the addresses on which the hub listens. */
export interface HubInfo {
  readonly version: string;
  fleetAddress: string;
  metricsAddress: string;
  operatorsAddress?: string;
  dashboardUrl?: string;
}

export type HubStatus = () => Promise<HubStatusAnswer>;

/** Registers the operator API routes for the status, the diagnosis and the readiness of the hub. */
export function registerHealthRoutes(
  on: OperatorRegister,
  hub: Using<'evidence' | 'kms'>,
  checks: SelfChecks,
  status: HubStatus,
): void {
  on(routes.hubStatus, async () => status());
  on(routes.diagnoseHub, async () => diagnoseHub(hub));
  on(routes.readiness, async () => showReadiness(hub, await checks()));
}

/**
 * Returns a function that builds the current status. While the database does not answer, the status omits the parts
 * that need it.
 */
export function createHubStatus(
  hub: Using<'evidence' | 'keys' | 'replicas'>,
  checks: SelfChecks,
  info: HubInfo,
  chart?: { reminders(): string[] },
): HubStatus {
  const startedAt = new Date(hub.clock.now()).toISOString();
  return async () => {
    const own = await checks();
    const isSilent = isDatabaseSilent(own);
    return {
      ...info,
      ...(chart && { reminders: chart.reminders() }),
      // Ignore a database failure here, because the checks report it.
      ...(!isSilent && (await showLenience(hub).catch(() => ({})))),
      replicas: await listReplicas(hub, isSilent),
      startedAt,
      time: new Date(hub.clock.now()).toISOString(),
      hubRoot: toHubRootJson(hub.identity.hubTrust),
      hubKey: { kid: hub.hubKey.kid, serial: hub.hubKey.serial },
      checks: [
        ...own.map(({ code, ok, hint }) => ({ name: code, ok, detail: ok ? '' : hint })),
        ...(isSilent ? [] : await checkHosts(hub)),
        ...(isSilent ? [] : await checkOldAgents(hub)),
      ],
    };
  };
}

/** Returns the contents of `hub-root.json`, the file from which hosts learn which hub to trust. */
export function toHubRootJson(trust: HubRootFile): HubRootFileJson {
  return {
    v: 1,
    trustDomain: trust.trustDomain,
    root: encodeBase64url(trust.root),
    spki: trust.spki.map(encodeBase64url),
    hubs: [...trust.hubs],
    ...(trust.serial === undefined ? {} : { serial: trust.serial }),
    ...(trust.suite === undefined ? {} : { suite: trust.suite }),
  };
}

/**
 * Tests the hub's KMS keys for `rollcall doctor`. If a KMS wraps the key-encryption key, also verifies the database's
 * contents. The hub does this itself, because only the hub has the KMS credentials. It never tests encryption: a
 * running hub does not need to encrypt, and HashiCorp Vault would create a missing key.
 */
async function diagnoseHub({ db, vault, authorities, wrappedKek }: Using<'kms'>): Promise<HubDiagnosis> {
  const signers = authorities.trusted.flatMap(({ remote }) => remote ?? []);
  const platforms = await Promise.all([
    ...(wrappedKek === undefined ? [] : [evaluateCall(wrappedKek.kms, 'decrypt', unwrapKek(wrappedKek))]),
    ...signers.map(({ uri, issuer }) => evaluateCall(uri, 'sign', issuer.signer.test())),
  ]);
  if (wrappedKek === undefined) return { platforms };
  const read = await readContents(db, vault).then(
    (contents) => ({ contents }),
    (error: unknown) => ({ cause: whyUnreadable(error) }),
  );
  return {
    platforms,
    wrappedKek: { fileDigest: digestOfWrappedKek(wrappedKek), fingerprint: vault.fingerprint, ...read },
  };
}

/**
 * Waits for a KMS call, and returns whether it passed, failed or was denied. Rethrows errors that are not KMS failures.
 */
async function evaluateCall(
  platform: string,
  action: 'decrypt' | 'sign',
  call: Promise<unknown>,
): Promise<PlatformCheck> {
  try {
    await call;
    return { platform, action, result: 'passed' };
  } catch (error) {
    if (!isKmsFailure(error)) throw error;
    const permission = isPlatformError(error.cause, 'denied') ? error.cause.permission : undefined;
    return {
      platform,
      action: permission ?? action,
      result: permission === undefined ? 'failed' : 'denied',
      code: action === 'decrypt' ? 'kek_unreadable' : error.code,
      reason: String(error.details['reason']),
    };
  }
}
