/** The log stores these findings as `refused`, but the hub keeps accepting the host's credentials. */
const findings: ReadonlySet<string> = new Set(['host.cloned', 'pin.frozen']);

/** The outcome of an audit record, for people. */
export function describeOutcome({ action, outcome }: { readonly action: string; readonly outcome: string }): string {
  return findings.has(action) ? 'detected; still has access' : outcome;
}
