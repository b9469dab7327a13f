/**
 * Records the usage that a host's verifiers (its agent's listener and its services) report in a heartbeat: how often
 * each version was used, and samples of the callers. The usage feeds three records: the evidence for the retiring
 * version (the one that a rotation is replacing), the histories of callers, and the list of refused callers.
 */
import { serviceId } from '@rollcall/core/rotation';
import type { HeartbeatBody, TokenReport } from '@rollcall/protocol';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { recordClaimedVersion } from '../../fleet/liveness/used-versions.ts';
import { nullIfNever } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { type DatedCall, dateCall } from './date-call.ts';
import type { ReportedService } from './host-reports.ts';
import { timingOf } from './timing.ts';

export interface VerifierUsage {
  readonly verifier: string;
  readonly usage: TokenReport;
}

/**
 * Returns the usage that the heartbeat reports for the host's listener, and for those services that are in `services`.
 */
export function listUsage(host: string, body: HeartbeatBody, services: readonly ReportedService[]): VerifierUsage[] {
  // While the listener is closed, it cannot count uses.
  const ofListener = body.listener?.open === false ? [] : (body.tokens ?? []);
  const known = new Set(services.map(({ secret, name }) => `${secret} ${name}`));
  const ofServices = (body.services ?? []).flatMap(({ name, secret, usage }) =>
    known.has(`${secret} ${name}`) && usage?.secret === secret ? [{ verifier: serviceId(host, name), usage }] : [],
  );
  return [...ofListener.map((usage) => ({ verifier: host, usage })), ...ofServices];
}

/**
 * Records each verifier's usage in memory. Counts without samples have an effect only while their secret is rotating.
 */
export function recordUsage(hub: Using<'evidence'>, heartbeat: ReceivedHeartbeat, all: readonly VerifierUsage[]): void {
  const { sender, body, time } = heartbeat;
  // A report can be one heartbeat behind.
  const reportedUntilMs = (nullIfNever(sender.entry.lastSeenAt) ?? time.nowMs) - hub.settings.heartbeatMs;
  const arrival = { body, nowMs: time.nowMs, reportedUntilMs };
  for (const { verifier, usage } of all) {
    const samples = usage.samples.map((sample) => ({ ...sample, ...dateCall(verifier, sample, arrival) }));
    recordUses(hub, verifier, { ...usage, samples }, time.nowMs);
    if (verifier !== sender.entry.id) recordCallers(hub, verifier, { ...usage, samples });
  }
}

interface DatedUsage extends Omit<TokenReport, 'samples'> {
  readonly samples: readonly (TokenReport['samples'][number] & DatedCall)[];
}

/**
 * Records the uses of the retiring version and of disabled versions. A use of the retiring version is dated to when the
 * hub learns of it, so the quiet window restarts then.
 */
function recordUses(hub: Using<'evidence'>, verifier: string, usage: DatedUsage, nowMs: number): void {
  const nameOf: NameOf = (address, atMs) => hub.reports.podNames(usage.secret).of(address, atMs, verifier);
  recordRefusedCallers(hub, verifier, usage, nowMs, nameOf);
  const { secret, counter, session, uses, samples } = usage;
  const version = hub.secrets.retiring(secret);
  if (version === null) return;
  // A missing count means unknown, not zero. The exception is a version that the trust record rejects: hosts never
  // receive it, and listeners count only versions that they accept.
  const count =
    uses.find((use) => use.version === version)?.count ?? (hub.secrets.refused(secret).includes(version) ? 0 : null);
  if (count === null) return;
  const sources = samples
    .filter((sample) => sample.version === version)
    .map(({ address, statedMs, userAgent, route, host }) => ({
      address: nameOf(address, statedMs),
      userAgent,
      route,
      host,
      atMs: nowMs,
    }));
  const entry = hub.registry.get(verifier.split('/', 1)[0] ?? '');
  const bornAtMs = entry?.isBornInPool && hub.pools.get(entry.pool)?.expireAfterMs ? entry.inPoolSince : undefined;
  hub.evidence.report(
    verifier,
    { secret, version, recorder: counter, session, count, sources, bornAtMs },
    timingOf(hub, secret),
  );
}

type NameOf = (address: string, atMs: number) => string;

/**
 * Records the callers that sent a disabled version as refused. The verifier may in fact have accepted the call, if it
 * had not yet learned that the version was disabled.
 */
function recordRefusedCallers(
  hub: Using<'evidence'>,
  verifier: string,
  { secret, samples }: DatedUsage,
  nowMs: number,
  nameOf: NameOf,
): void {
  if (samples.length === 0) return;
  const disabled = hub.secrets.disabled(secret);
  for (const { version, address, statedMs, userAgent, host, count = 1 } of samples) {
    if (!disabled.includes(version)) continue;
    hub.refused.note(secret, version, {
      verifier,
      address: nameOf(address, statedMs),
      userAgent,
      host,
      count,
      atMs: nowMs,
    });
    recordClaimedVersion(hub, host, { secret, version }, { address, isTokenOnly: true });
  }
}

/**
 * Adds the sampled callers of accepted versions to their histories. This is only for services, which report callers of
 * both versions. A listener reports only callers of the retiring version.
 */
function recordCallers(hub: Using<'evidence'>, verifier: string, { secret, samples }: DatedUsage): void {
  for (const { address, userAgent, host, version, atMs, statedMs, time: span } of samples) {
    if (!hub.secrets.accepts(secret).includes(version)) continue;
    const { firstMs: sinceMs, ...time } = span;
    const caller = hub.reports.podNames(secret).caller({ address, userAgent, host, version, verifier, atMs: statedMs });
    hub.callers.note(secret, { ...caller, atMs, sinceMs, time });
  }
}
