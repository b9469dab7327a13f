/** Sends each request about a unit to its own systemd: that of the system, or that of a user. */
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
  /** Resolves to the output, or to `undefined` if the command has failed. */
  readonly systemctl: (action: readonly string[], unit: string) => Promise<string | undefined>;
  /** Resolves to `undefined` if systemd does not answer. */
  readonly show: (unit: string) => Promise<Properties | undefined>;
  /** Starts no process. The result changes when the unit starts or ends. */
  readonly changeMarker: (unit: string) => Promise<string>;
  /** Returns the matches for the journal that select what this systemd has logged about the unit. */
  readonly journalMatches: (unit: string) => string[];
  /** Returns the path at which an operator overrides the unit file. Its drop-ins are in that path with `.d`. */
  readonly overridePath: (unit: string) => string | undefined;
}

const ofSystem: UnitManager = {
  systemctl,
  show: showUnit,
  changeMarker: (unit) => readlink(invocationPathOf(unit)).catch(() => ''),
  journalMatches: (unit) => ['_PID=1', `UNIT=${unit}`],
  overridePath: (unit) => `/etc/systemd/system/${unit}`,
};

const ofUser: UnitManager = {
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
  return isUserUnit(unit) ? ofUser : ofSystem;
}
