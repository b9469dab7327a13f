import type { Session } from '../app/services.ts';

/** All actions of the dashboard need the operator role. The hub enforces that; this only decides what to show. */
export function mayAct({ role }: Session): boolean {
  return role === 'operator' || role === 'admin';
}
