/** Names what a rotation waits for. A notice has room for only the first few names. */
import type { Symptom } from '@rollcall/core/internal/causes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';

/** Each place with a copy appears once, the unusual one first. */
export function nameSymptoms(items: readonly Symptom[]): string[] {
  const others = items.filter(({ code }) => code !== 'copy_found').map(nameOf);
  const copies = groupBlockers(items.filter(({ code }) => code === 'copy_found')).map(
    ({ names, size, code, place }) => {
      const hosts = `${names[0]}${size > 1 ? ` and ${size - 1} more` : ''}`;
      return `${hosts} (${code})${place === undefined ? '' : ` in ${place}`}`;
    },
  );
  // The longer list would hide the shorter one.
  return others.length < copies.length ? [...others, ...copies] : [...copies, ...others];
}

function nameOf({ who, code, tokenFile, path, address, userAgent }: Symptom): string {
  if (address !== undefined) return `${who} (${code}) from ${userAgent || 'a caller'} at ${address}`;
  if (path !== undefined) return `${who} (${code}) in ${path}`;
  return `${who}${tokenFile === undefined ? '' : `/${tokenFile}`} (${code})`;
}
