/** Up to 0.6, a proposal for a configuration file had only its lines such as `A=b`. Scripts rely on those names. */
import { secretOf } from '@rollcall/core/issuers';
import { valuesOf } from '../credentials/file-variables.ts';
import { readFirstText } from '../proposal/first-value.ts';
import { type Application, type Entry, type Proposal, propose } from '../proposal/propose.ts';

/**
 * Returns the proposal for the lines that a shell can read, with the secrets that only the settings reveal. A password
 * that the settings reveal as a database login keeps its earlier name.
 */
export function proposeWithEarlierNames(settings: Application, asEnvironment: Application): Proposal {
  const current = propose(settings);
  const earlier = propose(asEnvironment);
  const missed = new Map(listReady(current, settings));
  const known = new Map(listReady(earlier, asEnvironment));
  if (known.size === 0) return current;
  const entries = earlier.entries.map((entry) => {
    const value = known.get(entry);
    const [same] = [...missed].find(([, other]) => other === value) ?? [];
    if (same === undefined) return entry;
    missed.delete(same);
    return same.secret.database && !entry.secret.database ? { ...same, name: entry.name } : entry;
  });
  const values = new Set(known.values());
  for (const [entry, value] of missed) {
    if (values.has(value)) continue;
    let { name } = entry;
    for (let count = 2; entries.some((other) => other.name === name); count += 1) name = `${entry.name}-${count}`;
    entries.push({ ...entry, name });
  }
  return { ...earlier, entries };
}

/** Returns each entry that can be imported, with its secret text. */
function listReady({ entries }: Proposal, { variables }: Application): [Entry, string][] {
  const values = valuesOf(variables);
  return entries
    .filter(({ isLeftOut }) => !isLeftOut)
    .map((entry) => [entry, secretOf(readFirstText(values, entry.secret).text)]);
}
