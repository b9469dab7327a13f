/** Records the counts and the callers that the verifiers of a host report. */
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

/** What the listener of a host and its known services have counted. */
export function listUsage(host: string, body: HeartbeatBody, services: readonly ReportedService[]): VerifierUsage[] {
  // While the listener is closed, it cannot count uses.
  const ofListener = body.listener?.open === false ? [] : (body.tokens ?? []);
  const known = new Set(services.map(({ secret, name }) => `${secret} ${name}`));
  const ofServices = (body.services ?? []).flatMap(({ name, secret, usage }) =>
    known.has(`${secret} ${name}`) && usage?.secret === secret ? [{ verifier: serviceId(host, name), usage }] : [],
  );
  return [...ofListener.map((usage) => ({ verifier: host, usage })), ...ofServices];
}

/** Usage without samples has an effect only while its secret rotates. */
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

/** Records the uses of the retiring or a disabled version. The quiet window restarts when the hub learns of one. */
function recordUses(hub: Using<'evidence'>, verifier: string, usage: DatedUsage, nowMs: number): void {
  const nameOf: NameOf = (address, atMs) => hub.reports.podNames(usage.secret).of(address, atMs, verifier);
  recordRefusedCallers(hub, verifier, usage, nowMs, nameOf);
  const { secret, counter, session, uses, samples } = usage;
  const version = hub.secrets.retiring(secret);
  if (version === null) return;
  // An unknown count is not zero. But listeners count only what they accept, and hosts never get a version that the trust record rejects.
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

/** Records the callers that sent a disabled version. The verifier may have accepted it before it learned that. */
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

/** Only services report callers of both versions. A listener reports only callers of the retiring version. */
function recordCallers(hub: Using<'evidence'>, verifier: string, { secret, samples }: DatedUsage): void {
  for (const { address, userAgent, host, version, atMs, statedMs, time: span } of samples) {
    if (!hub.secrets.accepts(secret).includes(version)) continue;
    const { firstMs: sinceMs, ...time } = span;
    const caller = hub.reports.podNames(secret).caller({ address, userAgent, host, version, verifier, atMs: statedMs });
    hub.callers.note(secret, { ...caller, atMs, sinceMs, time });
  }
}
