/** Words a problem with one of the hub's own files or addresses for a check or the log. */
import type { RollcallError } from '@rollcall/core/errors';

/** Ends with the next step. */
export function describeSetupError({ code, details, row }: RollcallError): string {
  const { file, address, reason, problems, hint = row.hint } = details;
  if (problems !== undefined) return `${code} (${[problems].flat().join('; ')}).`;
  const facts = [file, address, reason].filter((fact) => fact !== undefined && fact !== '');
  return `${code}${facts.length === 0 ? '' : ` (${facts.join(': ')})`}. ${String(hint)}`;
}
