/** Reports each fault of a unit once. Its front, each of its files and its service can all show the same fault. */
import type { Finding } from '@rollcall/protocol';

/** Returns `findings` without those that repeat an earlier one, or one of `shown`. */
export function withoutRepeats(findings: readonly Finding[], shown: readonly Finding[]): Finding[] {
  const all = [...shown, ...findings];
  return findings.filter((finding) => {
    if (finding.unit === undefined) return true;
    const ofUnit = all.filter(({ unit }) => unit === finding.unit);
    // A front that is down cannot answer the agent's probe either.
    const isEffect = finding.code === 'run_not_running' && ofUnit.some(({ code }) => code.startsWith('front_'));
    return !isEffect && ofUnit.find(({ code }) => code === finding.code) === finding;
  });
}
