/**
 * Builds the `Hub` object, which contains all of the hub's in-memory state, from its database and its ports (the clock,
 * randomness, file access and other dependencies that tests can replace). The real process and the simulator share this
 * code. It opens no listener and starts no background job.
 */

import { decodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { shareConnections } from '@rollcall/core/liveness';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import { isWildcard, type ListenAddress, parseListenAddress } from '@rollcall/protocol';
import type { KeyPairPort } from '@rollcall/x509';
import type { RunChallengeJob } from '../adapters/challenge-job.ts';
import type { TrustStorage } from '../adapters/files.ts';
import { AuditCheckpoints } from '../audit/audit-checkpoints.ts';
import { createHubClock } from '../continuity/clock/hub-clock.ts';
import { createReplicas } from '../continuity/replicas/replicas.ts';
import { createUpdates } from '../continuity/replicas/updates.ts';
import { createTrustKeeper } from '../continuity/trust-record/trust-record.ts';
import { readMeta } from '../database/meta.ts';
import type { Db } from '../database/schema.ts';
import type { Vault } from '../database/vault.ts';
import { createChallenges } from '../fleet/key-proofs/challenges.ts';
import { createLeases } from '../fleet/leases/leases.ts';
import { SharedLiveness } from '../fleet/liveness/liveness.ts';
import { Pools } from '../fleet/pools/pools.ts';
import { createRegistry, type HostEntry } from '../fleet/registry/registry.ts';
import { createSharedReads } from '../fleet/registry/shared-reads.ts';
import { createReleases } from '../fleet/releases/rollout.ts';
import { ServiceIndex } from '../fleet/restarts/instances.ts';
import { createRestartTurns } from '../fleet/restarts/restart-turns.ts';
import { Wakeups } from '../fleet/wakeups/wakeups.ts';
import { watchNews } from '../fleet/wakeups/watch-news.ts';
import { createCounts } from '../http/counts.ts';
import type { Hub } from '../hub.ts';
import { createLiveAuthorities } from '../keys/authority/live-authorities.ts';
import { createWithBundle } from '../keys/authority/trust-bundle.ts';
import { createServerCertificate, type ServerCertificate } from '../keys/certificates/server-certificate.ts';
import { createLiveHubKeys, describeKeys } from '../keys/hub-keys/hub-keys.ts';
import { loadHubKeys, recordHubKeys } from '../keys/hub-keys/recorded-hub-keys.ts';
import { createStatements } from '../keys/hub-keys/statements.ts';
import type { KmsSigners } from '../keys/kms/kms-signers.ts';
import { LiveNames, namesOfHub } from '../keys/names/live-names.ts';
import { LiveRevocations } from '../keys/revocations/live-revocations.ts';
import { readHubDefaults } from '../legacy/old-hub.ts';
import { History } from '../monitoring/metrics/history.ts';
import { Pacing } from '../operations/heartbeat/pacing.ts';
import { followReplicas } from '../operations/replicate/sync-replica.ts';
import { resumeTime } from '../operations/restore/accept-time.ts';
import { createCallers } from '../secrets/evidence/callers.ts';
import { createEvidenceRecorder } from '../secrets/evidence/evidence.ts';
import { createHostReports } from '../secrets/evidence/host-reports.ts';
import { noteReport, recordRead } from '../secrets/evidence/record-changes.ts';
import { createRefusedCallers } from '../secrets/evidence/refused-callers.ts';
import { timingOf } from '../secrets/evidence/timing.ts';
import { type AskVerifier, createProbes } from '../secrets/probes/probes.ts';
import { Samples } from '../secrets/rotation/samples.ts';
import { WaitTimes } from '../secrets/rotation/wait-times.ts';
import { createHostScans } from '../secrets/scans/host-scans.ts';
import { createLiveSecrets } from '../secrets/versions/live-secrets.ts';
import { type LiveOptions, settingsOf } from './reload.ts';

export interface AssembleOptions extends LiveOptions {
  /** Replaces the address from `hub init`. A wildcard such as 0.0.0.0 only changes where the hub listens. */
  readonly listen?: string | undefined;
  /** The address of the dashboard, if it is on. */
  readonly dashboard?: string | undefined;
  /** Must differ between the replicas of one database. */
  readonly replicaName?: string | undefined;
  /** See `Replicas.isExclusive`. */
  readonly isExclusive?: boolean | undefined;
}

export interface HubPorts {
  readonly vault: Vault;
  /** The clock of the machine, from which the hub derives its own. */
  readonly clock: Clock;
  readonly random: Random;
  readonly generateKeyPair: KeyPairPort;
  readonly verifyCsr?: Hub['verifyCsr'];
  readonly runChallengeJob?: RunChallengeJob | undefined;
  readonly log: Log;
  /** Wakes the rotation job, so that it runs without waiting for its interval. */
  readonly nudgeRotation: () => void;
  /** Probes verifiers of shared tokens. */
  readonly ask: AskVerifier;
  /** The process's open file limit, if known. */
  readonly openFiles?: number | undefined;
  /** Stores the trust record, outside the database. */
  readonly trustStorage: TrustStorage;
  /** Needed if the key of an intermediate is in a KMS. */
  readonly kms?: KmsSigners | undefined;
}

/**
 * Loads the hub's state from an initialized database, and returns the hub with its server certificate. Throws
 * `store_unreadable` if an essential row is damaged. A damaged secret is only logged.
 */
export async function assembleHub(
  db: Db,
  options: AssembleOptions,
  {
    vault,
    clock: machineClock,
    random,
    generateKeyPair,
    log,
    nudgeRotation,
    ask,
    openFiles,
    verifyCsr,
    runChallengeJob,
    kms,
    trustStorage,
  }: HubPorts,
): Promise<{ hub: Hub; certificate: ServerCertificate }> {
  const clock = await createHubClock(db, vault, machineClock);
  const { replicaName: name, isExclusive } = options;
  const replicas = await createReplicas({ db, vault, clock, random, log, name, isExclusive });
  // Create this before the caches, because the trust record may reject what a restored database accepts.
  const trust = await createTrustKeeper({ db, vault, clock, log, random, storage: trustStorage });
  const authorities = await createLiveAuthorities({ db, vault, trust, kms });
  const keys = createLiveHubKeys(await loadHubKeys({ db, vault, clock }, trust.record));
  await recordHubKeys({ vault, trust }, keys.get());
  const reachedAt = addressForHosts(options.listen, await readMeta(db, vault, 'listen'));
  const { trustDomain } = authorities.issuing.authority;
  const certificate = await createServerCertificate({
    tables: { db, vault },
    authorities,
    keys,
    names: namesOfHub(reachedAt.host, options.advertiseUrls),
    clock,
    random,
    log,
  });
  const root = decodeBase64url(await readMeta(db, vault, 'hub_root'));
  if (root === undefined) throw new RollcallError('store_unreadable', { table: 'meta', row: 'hub_root' });
  const epoch = Number(await readMeta(db, vault, 'epoch'));
  const secrets = createLiveSecrets({ db, vault, clock, trust });
  await secrets.reload();
  // A corrupt secret does not prevent startup. Requests that use it get a 503, and the readiness report lists it.
  if (secrets.unreadable().length > 0)
    log.error('the hub cannot read these secrets; run `rollcall doctor`', { secrets: secrets.unreadable() });
  const settings = settingsOf(options);
  const wakeups = new Wakeups({ clock, secrets, nudgeRotation });
  const samples = new Samples(clock);
  const onRead = (entry: HostEntry): void => {
    wakeups.recordChange(entry);
    recordRead(samples, entry);
  };
  const registry = await createRegistry({ db, vault, clock, trust, onRead });
  registry.onDeparted((host) => samples.recordChange(host));
  const updates = await createUpdates({ db, clock, replicas, registry });
  const shared = { db, vault, clock, registry, replicas, updates };
  const { namesPods } = await readHubDefaults(db, vault);
  const services = new ServiceIndex();
  registry.onDeparted((host) => services.note(host, undefined));
  const reports = await createHostReports({
    ...shared,
    namesPods: () => (settings.podCallers === undefined ? namesPods : settings.podCallers === 'workload'),
    onChange: (host, before, after) => {
      noteReport(samples, host, before, after);
      services.note(host, after);
    },
  });
  const hub: Hub = {
    verifyCsr,
    db,
    vault,
    clock,
    random,
    generateKeyPair,
    log,
    replicas,
    trust,
    registry,
    updates,
    erasesKeysByDefault: (await readHubDefaults(db, vault)).erasesKeys,
    liveness: await SharedLiveness.create({ ...shared, onMerged: (host) => samples.recordChange(host) }),
    leases: await createLeases({ ...shared, log, trust, settings, epoch: () => hub.epoch }),
    reads: createSharedReads({ clock, registry }),
    wakeups,
    pools: new Pools({ clock, log, trust, registry, settings }),
    pacing: new Pacing({ wakeups, clock, log, registry, secrets, settings }),
    connections: shareConnections(openFiles ?? null, options.dashboard !== undefined),
    secrets,
    keys,
    get hubKey() {
      return keys.get().current.hubKey;
    },
    authorities,
    names: new LiveNames({
      ...shared,
      trust,
      trustDomain,
      hubUrls: () => [`https://${reachedAt.text}`, ...(settings.advertiseUrls ?? []), hub.dashboardUrl],
    }),
    revocations: new LiveRevocations({ ...shared, trust, log, authorities }),
    withBundle: createWithBundle(() => hub),
    challenges: createChallenges({ vault, hubSeed: () => keys.get().current.seed, random, runJob: runChallengeJob }),
    statements: createStatements({ clock, keys, epoch: () => hub.epoch, secrets, settings }),
    auditCheckpoints: new AuditCheckpoints({ ...shared, trust, trustDomain, hubKey: () => hub.hubKey }),
    counts: createCounts(),
    history: new History(),
    callers: await createCallers({ ...shared, secrets, reports, timingOf: (secret) => timingOf(hub, secret) }),
    evidence: await createEvidenceRecorder({ ...shared, random, isCopy: trust.problem !== null }),
    reports,
    refused: await createRefusedCallers({ ...shared, reports }),
    restartTurns: await createRestartTurns({ db, clock, registry, secrets, reports, settings, services }),
    releases: await createReleases({ db, vault, log }),
    probes: createProbes(random),
    samples,
    waitTimes: new WaitTimes(),
    scans: await createHostScans(shared),
    ask,
    settings,
    epoch,
    identity: {
      trustDomain,
      get hubTrust() {
        return {
          trustDomain,
          root,
          suite: 'x-wing' as const,
          ...describeKeys(keys.get()),
          hubs: settings.advertiseUrls ?? [`https://${reachedAt.text}`],
        };
      },
    },
    nudgeRotation,
  };
  followReplicas(hub);
  await hub.names.catchUp();
  watchNews(hub);
  wakeups.watch(() => `${hub.revocations.list.sequence} ${hub.names.revision}`);
  await resumeTime(hub);
  return { hub, certificate };
}

/**
 * Returns the address for join tokens and the hub-root file: the address on which the hub listens, or the address from
 * `hub init` if the hub listens on all addresses.
 */
function addressForHosts(given: string | undefined, stored: string): ListenAddress {
  const listenAt = parseListenAddress(given ?? stored);
  return isWildcard(listenAt) ? parseListenAddress(stored) : listenAt;
}
