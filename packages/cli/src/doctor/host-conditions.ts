/** Finds the settings of a host that interfere with a hub, an agent or a front, for `rollcall doctor`. */
import type { Finding } from '@rollcall/protocol';
import type { Io } from '../ports.ts';
import { checkSelinux } from '../setup/selinux.ts';
import { checkFronts } from './fronts.ts';
import { checkNeedrestart } from './needrestart.ts';

/** Returns the findings for one condition of the host. It changes nothing, and returns none if it cannot read what it needs. */
type HostCheck = (io: Io) => Promise<readonly Finding[]>;

const checks: readonly HostCheck[] = [checkSelinux, checkNeedrestart, checkFronts];

/** Returns the findings of all checks. */
export async function examineHost(io: Io): Promise<Finding[]> {
  return (await Promise.all(checks.map((check) => check(io)))).flat();
}
