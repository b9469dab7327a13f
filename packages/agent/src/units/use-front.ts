/** What a front beside a unit changes about its turn: requests are held first, and a probe can prove a reload. */
import { versionIn } from '@rollcall/core/internal/run';
import type { Order } from '@rollcall/run/internal/fronts';
import { judgeRestart, type RestartLook, type RestartVerdict } from './judge-restart.ts';
import { hasProcess, type UnitFacts, type UnitFile } from './unit-facts.ts';
import { hasLoaded, type Restart, type UnitMemory } from './unit-memory.ts';

/** Requests are held meanwhile. */
const RELOAD_MS = 10_000;
const RELOADED_STAY_MS = 5_000;

export function orderOf(memory: UnitMemory, files: readonly UnitFile[], facts: UnitFacts, isDraining: boolean): Order {
  const { run, restart } = memory;
  const versions = files.map(({ name, secret = '', holding }) => [
    secret,
    { has: versionIn(run?.loaded[name]?.holding ?? holding), next: versionIn(holding) },
  ]);
  const step = restart === undefined ? (isDraining ? 'drain' : 'serve') : restart.reloads ? 'reload' : 'restart';
  return {
    step: isHeld(memory) || restart?.reloads ? step : 'serve',
    invocation: restart?.from ?? (isDraining ? facts.invocation : (run?.invocation ?? '')),
    versions: Object.fromEntries(versions),
    isUrgent: files.some(({ isUrgent }) => isUrgent),
  };
}

/** The file that a reload may load. The probe sees one secret, and cannot tell from which of two files that came. */
export function findReloadable(
  memory: UnitMemory,
  { facts, front, files }: Pick<RestartLook, 'facts' | 'front'> & { readonly files: readonly UnitFile[] },
): UnitFile | undefined {
  if (memory.ignoresReload || !facts.canReload || facts.state !== 'running') return undefined;
  const [file, ...more] = files.filter(({ secret }) => secret !== undefined && secret === front?.secret);
  const isAlone = files.every((other) => other === file || hasLoaded(memory, other));
  if (file === undefined || more.length > 0 || !isAlone || facts.startFiles?.includes(file.path)) return undefined;
  return front?.isProven === true && file.holding === versionIn(file.holding) ? file : undefined;
}

/** `ignored`: the server still runs, and has not been seen with the version of its file. */
export function judgeReload(restart: Restart, look: RestartLook): RestartVerdict | { readonly is: 'ignored' } {
  const { facts, front, nowMs } = look;
  if (facts.invocation !== restart.from || !hasProcess(facts) || facts.state === 'stopping')
    return judgeRestart({ ...restart, reloads: undefined }, look);
  const holding = Object.values(restart.reloads ?? {})[0]?.holding;
  if (facts.isQueued) return { is: 'pending', restart };
  if (front?.serving !== restart.from || front.version !== holding || front.isProven !== true)
    return nowMs - restart.askedAtMs > RELOAD_MS ? { is: 'ignored' } : { is: 'pending', restart };
  if (front.isWorse) return { is: 'failed', cause: 'answered 401 or 403' };
  const { readyAtMs = nowMs } = restart;
  return nowMs - readyAtMs >= Math.min(RELOADED_STAY_MS, look.startTimeoutMs)
    ? { is: 'back', tookMs: Math.ceil(readyAtMs - restart.askedAtMs) }
    : { is: 'pending', restart: { ...restart, readyAtMs } };
}

/** Whether its front, if it has one, holds requests during a restart. */
export function isHeld({ needsClosedPort, failure }: UnitMemory): boolean {
  return !needsClosedPort && !failure?.closesPort;
}

/** A front that does not answer has nothing to wait for, unless it has yet to start. */
export function isDrained(
  memory: UnitMemory,
  { front, facts, awaitsFront }: RestartLook & { readonly awaitsFront?: boolean },
): boolean {
  return !isHeld(memory) || (front === undefined ? !awaitsFront : front.drained === facts.invocation);
}
