/** The path of the README and the recipe, from `hub init` to a finished rotation. */
import type { Host } from '../harness/hosts.ts';
import { readCommands } from '../harness/recipe.ts';
import { untilDone } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { typeOnTerminal } from '../harness/terminal.ts';
import { holds } from './other-units.ts';

export const RECIPE = 'A plain daemon';
export const SECRET = 'fleet-token';

/** Returns the actions. Looking at the status is none. `whenConnected` runs before the rotation. */
export async function adoptAndRotate(
  site: Site,
  withCron: Host,
  whenConnected: () => Promise<void>,
): Promise<string[]> {
  const { control, hosts } = site;
  const all = [control, ...hosts];
  const [importToken, search] = readCommands(RECIPE, 0) as [string, string];
  const [connectUnit, connectJob] = readCommands(RECIPE, 1) as [string, string];
  const actions: string[] = [];
  const act = async (where: readonly Host[], command: string): Promise<string> => {
    site.say(`action ${actions.push(command)}: ${command}`);
    let output = '';
    for (const host of where) output += await host.run(`${command} 2>&1 || [ $? = 3 ]`);
    return output;
  };
  const untilStatus = (text: string): Promise<void> =>
    site.eventually(control, `rollcall rotation status ${SECRET} | tee status | grep -q '${text}' || ! cat status`);

  await act([control], `rollcall hub init --listen ${control.address}:7443 --start`);
  await act([control], importToken);
  await act([control], "rollcall host join-token --hosts 'control,web-[1-2]' --token-out join-token");
  for (const host of hosts) host.write('/root/join-token', await control.run('cat join-token'));
  await act(all, 'rollcall agent join < join-token');
  const scan = await act([control], search);
  const connect = printed(scan, connectUnit);
  site.say(`action ${actions.push(connect)}: ${connect}`);
  for (const host of all) {
    const { status, output } = await typeOnTerminal(site, host, connect, [[/Connect.*\[y\/N\] $/, 'y']]);
    if (status !== 0) throw new Error(output);
  }
  await whenConnected();
  const started = await act([control], `rollcall rotation start ${SECRET} --auto`);
  // The daemon has no second port at which callers could bypass its front.
  site.report(holds('The rotation asks to accept no risk', !started.includes('rollcall rotation accept')));
  await untilStatus('observe is blocked');
  await untilStatus('/etc/cron.d/report');
  await act([withCron], printed(scan, connectJob));
  await untilStatus('observe has no blockers');
  await act([control], `rollcall rotation advance ${SECRET}`);
  await untilDone(site, SECRET, 1);
  return actions;
}

function printed(output: string, start: string): string {
  const command = output.split('\n').find((line) => line.trim().startsWith(start));
  if (command === undefined) throw new Error(`No \`${start}\` in:\n${output}`);
  return command.trim();
}
