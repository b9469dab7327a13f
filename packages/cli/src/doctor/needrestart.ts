/** Detects a needrestart that would restart fronts and wrapped units after a package upgrade. */
import { type Finding, shellWord } from '@rollcall/protocol';
import { exists } from '../input/exists.ts';
import type { Io } from '../ports.ts';

const PROGRAM = '/usr/sbin/needrestart';
const RULE_FILE = '/etc/needrestart/conf.d/rollcall.conf';

/** The rule that the Debian package installs from `deploy/debian/needrestart.conf`. */
export const NEEDRESTART_RULE: string = String.raw`$nrconf{override_rc}{qr(^\Q$_\E$)} = 0 for map { m{/([^/]+\.service)} } glob q(/etc/systemd/system/{rollcall-front-*.service,*.service.d/zz-rollcall.conf});`;

/** Returns a finding if needrestart is installed without Rollcall's rule file. An operator may edit or empty that file. */
export async function checkNeedrestart(io: Io): Promise<Finding[]> {
  if (!(await exists(io, PROGRAM)) || (await exists(io, RULE_FILE))) return [];
  return [
    {
      code: 'needrestart_unconfigured',
      about: RULE_FILE,
      text: 'This file is missing, so needrestart can restart every front and every unit with a wrapper after a package upgrade. Rollcall does not coordinate those restarts, and they close open connections.',
      remedy: `printf '%s\\n' ${shellWord(NEEDRESTART_RULE)} > ${RULE_FILE}`,
    },
  ];
}
