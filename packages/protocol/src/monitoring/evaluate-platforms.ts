/** Turns the checks of platforms into findings. What was not checked is no finding. */
import type { Finding } from './doctor.ts';
import type { PlatformCheck } from './platform-checks.ts';

/** One finding for each platform and code. `command` repeats the checks. */
export function evaluatePlatforms(checks: readonly PlatformCheck[], command: string): Finding[] {
  const faults = checks.filter(({ result }) => result === 'denied' || result === 'failed');
  return [...Map.groupBy(faults, ({ platform, code }) => `${code} ${platform}`).values()].map((group) => {
    const { platform, code = 'internal' } = group[0] as PlatformCheck;
    const missing = new Set(group.filter(({ result }) => result === 'denied').map(({ action }) => action));
    const sentences = [
      ...(missing.size === 0 ? [] : [`Missing permission${missing.size > 1 ? 's' : ''}: ${[...missing].join(', ')}`]),
      ...group.flatMap(({ result, action, reason }) =>
        result === 'failed' ? `Cannot ${action}: ${reason}` : (reason ?? []),
      ),
    ];
    return {
      code,
      about: platform,
      text: [...new Set(sentences)].map((text) => (text.endsWith('.') ? text : `${text}.`)).join(' '),
      remedy: `${command}  # after you ${missing.size === 0 ? 'fix the cause' : 'grant access'}`,
    };
  });
}
