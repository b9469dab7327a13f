/** Chooses what supervises a unit. A host without a Compose service never loads that code. */
import { isComposeUnit } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import { superviseBySystemd } from '../../units/systemd-driver.ts';
import type { Supervisor } from '../../units/unit-ports.ts';
import { systemd } from '../units/systemd.ts';

export function createSupervisors(clock: Clock): (unit: string) => Promise<Supervisor> {
  const bySystemd = superviseBySystemd(systemd, clock);
  let compose: Promise<Supervisor> | undefined;
  return async (unit) => {
    if (!isComposeUnit(unit)) return bySystemd;
    compose ??= import('../compose/compose.ts').then(({ Compose }) => new Compose(clock));
    return compose;
  };
}
