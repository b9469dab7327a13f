/** Asks an operator which program reads a file, when nothing on the host shows it. */

import { printable } from '@rollcall/core/wording';
import { realPathOf } from '../connect/find/read-unit.ts';
import type { Target } from '../connect/find/target.ts';
import { entriesOf, primaryFileOf } from '../connect/records/managed-entries.ts';
import { unitIdOf } from '../connect/records/unit-names.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { askToChoose } from './ask.ts';

const JOB = 'job';

/**
 * Resolves to the target with the unit that the operator names. It asks only about one new file that no running unit is
 * known to read, and only if a server runs that could read it. A server would otherwise keep the old version unnoticed.
 */
export async function withReader(context: Context, setup: AgentSetup, target: Target): Promise<Target> {
  const [given, ...others] = target.paths;
  if (target.unit !== undefined || given === undefined || others.length > 0 || !setup.hasSystemd) return target;
  const { findReaders, isCronFile, isPassiveFile, listListeningUnits } = await import(
    '@rollcall/agent/internal/readers'
  );
  const path = await realPathOf(context, given);
  const isConnected = entriesOf(setup, primaryFileOf(setup, path)).length > 0;
  const servers = isConnected || isCronFile(path) || isPassiveFile(path) ? [] : listListeningUnits();
  if (servers.length === 0 || (await findReaders([path])).get(path)?.length) return target;
  const choice = await askToChoose(
    context,
    `Rollcall cannot tell which program reads ${printable(path)}. Choose the program, or type the name of another unit.`,
    [
      [JOB, 'a job or script, which reads the file at each run'],
      ...servers.map((unit) => [unit, printable(unit)] as const),
    ],
    JOB,
    (answer) => (/^[A-Za-z][\w:.@\\-]*$/.test(answer) ? unitIdOf(answer) : undefined),
  );
  return choice === JOB ? target : { ...target, unit: choice };
}
