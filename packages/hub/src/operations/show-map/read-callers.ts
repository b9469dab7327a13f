/** Collects the callers of a shared token from services, listeners, the hub and the issuer. */

import { type CallerFacts, isSwitchOpen } from '@rollcall/core/internal/map';
import { limits } from '@rollcall/core/limits';
import { type Caller, type Rotation, retiringVersion, stayingVersion } from '@rollcall/core/rotation';
import type { Using } from '../../hub.ts';
import { timingOf } from '../../secrets/evidence/timing.ts';
import type { Counterpart } from '../../secrets/kinds/counterpart.ts';
import { evaluateCallers } from '../../secrets/shared-tokens/evaluate-callers.ts';

interface Verifiers {
  readonly counterpart: Counterpart;
  /** The hosts whose agents verify the token. */
  readonly listeners: readonly string[];
}

export async function readCallers(
  hub: Using<'evidence'>,
  secret: string,
  running: Rotation | undefined,
  { counterpart, listeners }: Verifiers,
): Promise<CallerFacts & { readonly isCut: boolean }> {
  const versions = hub.secrets.versions(secret);
  const staying = running ? stayingVersion(running) : versions.find(({ state }) => state === 'current')?.version;
  const recent = await hub.callers.recent(hub.db, secret);
  const { unsettled, hasLost } = await evaluateCallers(hub, hub.db, running ?? null, counterpart);
  const sessions = counterpart.listSessions();
  const ofListeners = running === undefined ? [] : callersOfListeners(hub, running, listeners);
  return {
    recent: [...recent, ...sessions],
    unsettled: [...unsettled, ...ofListeners, ...sessions.filter(({ version }) => version !== staying)],
    refused: versions.flatMap(({ version }) =>
      hub.refused.of(secret, version).map((use) => ({ ...use, version, atMs: use.lastMs })),
    ),
    phase: running?.phase,
    staying,
    accepted: hub.secrets.accepts(secret),
    isCut: hasLost || recent.length >= limits.recentCallers || ofListeners.length >= limits.callersPerSecret,
  };
}

/** A listener does not report that a caller has switched, so only uses after the switch and within the quiet window count. */
function callersOfListeners(hub: Using<'evidence'>, rotation: Rotation, listeners: readonly string[]): Caller[] {
  const { secret, phase, phaseStartedAtMs } = rotation;
  if (isSwitchOpen(phase)) return [];
  const version = retiringVersion(rotation);
  const sinceMs = Math.max(phaseStartedAtMs, hub.clock.now() - timingOf(hub, secret).quietWindowMs);
  const callers: Caller[] = [];
  for (const verifier of listeners) {
    if (callers.length >= limits.callersPerSecret) break;
    for (const use of hub.evidence.of(verifier, secret, version)?.sources ?? [])
      if (use.atMs > sinceMs) callers.push({ ...use, version, verifier });
  }
  return callers;
}
