/** Tells units from files, and names the service of a unit. */
import { isComposeUnit } from '@rollcall/core/internal/units';
import { toServiceName } from '../../run/read-options.ts';

export function isUnitFile(path: string): boolean {
  return /\.service(?:\.d\/[^/]+\.conf)?$/.test(path);
}

/** An argument of `service connect` or `service remove` that names no unit. */
export function isFileArgument(text: string): boolean {
  return text.includes('/') && !isComposeUnit(text);
}

export function unitIdOf(name: string): string {
  return name.endsWith('.service') || isComposeUnit(name) ? name : `${name}.service`;
}

export function serviceNameOf({ id }: { readonly id: string }): string {
  return toServiceName(id.replace(/^compose:|\.service$/, '').replace(/^user:(?=.+:)/, ''));
}
