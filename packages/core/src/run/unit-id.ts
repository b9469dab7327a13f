/** The id under which an agent reports a connected unit as a program. */
import { hash } from 'node:crypto';
import { UNIT_ID_PREFIX } from './programs.ts';

/** Returns the id of a systemd unit, or of a Compose service such as `compose:shop/web`. */
export function programIdOfUnit(unit: string): string {
  return `${UNIT_ID_PREFIX}${hash('sha256', unit).slice(0, 16)}`;
}
