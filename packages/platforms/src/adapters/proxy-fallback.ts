/** Tells the operator that connections bypass `HTTPS_PROXY`. Like that variable, this applies to the whole process. */
import type { Log } from '@rollcall/core/ports';

const REPEAT_MS = 3_600_000; // 1 h

export interface Fallback {
  /** `HOST:PORT`, or the name of the variable if its value is invalid. */
  readonly proxy: string;
  readonly target: string;
  /** A code such as `HTTP_407`, never text from a peer. */
  readonly cause: string;
}

let report: ((fallback: Fallback) => void) | undefined;

/** Warns once an hour for each cause, not for each target, because a hub may probe thousands of hosts. */
export function logProxyFallbacks(log: Pick<Log, 'warn'>, nowMs: () => number = () => performance.now()): void {
  const warnedAtMs = new Map<string, number>();
  report = (fallback) => {
    if (nowMs() - (warnedAtMs.get(fallback.cause) ?? -Infinity) < REPEAT_MS) return;
    warnedAtMs.set(fallback.cause, nowMs());
    log.warn('the proxy failed, so Rollcall connects directly; check HTTPS_PROXY, or add the target to NO_PROXY', {
      ...fallback,
    });
  };
}

export function recordProxyFallback(fallback: Fallback): void {
  report?.(fallback);
}
