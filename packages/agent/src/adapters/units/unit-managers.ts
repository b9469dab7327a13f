/**
 * Routes each operation on a unit to the systemd instance that runs it: the system manager, or a user's manager
 * (`systemd --user`). Callers use `managerFor`, and so need not distinguish system units from user units.
 */
import { readlink } from 'node:fs/promises';
import {
  isUserUnit,
  localNameOf,
  managerOf,
  overrideDirectoryOf,
  type Properties,
} from '@rollcall/core/internal/units';
import { invocationPathOf } from '@rollcall/run/internal/fronts';
import { findOwner } from '../system/user-accounts.ts';
import { showUnit, systemctl } from './systemctl.ts';
import { readUserUnitChangeMarker, showUserUnit, userSystemctl } from './user-manager.ts';

export interface UnitManager {
  /** Runs systemctl with `action` on the unit. Resolves to the output, or to `undefined` if the command fails. */
  readonly systemctl: (action: readonly string[], unit: string) => Promise<string | undefined>;
  /** Resolves to the unit's properties, or to `undefined` if systemd does not answer. */
  readonly show: (unit: string) => Promise<Properties | undefined>;
  /** Resolves to a text that changes when the unit starts or stops. It is cheap, because it starts no process. */
  readonly changeMarker: (unit: string) => Promise<string>;
  /** Returns the journalctl matches that select what this systemd instance has logged about the unit. */
  readonly journalMatches: (unit: string) => string[];
  /**
   * Returns the path at which an operator overrides the unit file, or `undefined` if the unit's user is unknown. The
   * unit's drop-ins are in the same path with `.d` appended.
   */
  readonly overridePath: (unit: string) => string | undefined;
}

const systemManager: UnitManager = {
  systemctl,
  show: showUnit,
  changeMarker: (unit) => readlink(invocationPathOf(unit)).catch(() => ''),
  journalMatches: (unit) => ['_PID=1', `UNIT=${unit}`],
  overridePath: (unit) => `/etc/systemd/system/${unit}`,
};

const userManager: UnitManager = {
  systemctl: userSystemctl,
  show: showUserUnit,
  changeMarker: readUserUnitChangeMarker,
  journalMatches: (unit) => [
    `_SYSTEMD_UNIT=${managerOf(findOwner(unit) ?? { uid: -1 })}`,
    `USER_UNIT=${localNameOf(unit)}`,
  ],
  overridePath(unit) {
    const owner = findOwner(unit);
    return owner && `${overrideDirectoryOf(owner)}/${localNameOf(unit)}`;
  },
};

/** Returns the systemd that runs the unit. */
export function managerFor(unit: string): UnitManager {
  return isUserUnit(unit) ? userManager : systemManager;
}
