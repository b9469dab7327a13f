/** Gives a unit its front on each host, takes it away again, and checks that the unit stays as it was. */
import type { Host } from './hosts.ts';
import type { Site } from './site.ts';

export const frontOf = (unit: string): string => `rollcall-front-${unit}`;

/** Runs the command on one host after another, and returns whether it has warned of connections from before. */
export async function connectFronts(site: Site, unit: string, command: string): Promise<boolean> {
  const before = await readCommandLines(site, unit);
  const outputs: string[] = [];
  for (const host of site.hosts) outputs.push(await host.run(`${command} --yes 2>&1`));
  site.say(`connected ${unit}:\n${outputs[0]}`);
  await judgeUnwrapped(site, unit, before);
  return outputs.some((output) => /Warning: connections that were opened before/.test(output));
}

/** The arguments of the unit's main process, for each host. */
export function readCommandLines({ hosts }: Site, unit: string): Promise<string[]> {
  const script = `tr '\\0' ' ' < /proc/$(systemctl show --value -p MainPID ${unit})/cmdline`;
  return Promise.all(hosts.map((host) => host.run(script)));
}

/** `before` is from `readCommandLines`. */
export async function judgeUnwrapped(site: Site, unit: string, before: readonly string[]): Promise<void> {
  const after = await readCommandLines(site, unit);
  await judgeHosts(site, `${unit} has a front, and no wrapper`, async (host, at) => {
    const command = await host.run(`systemctl show -p ExecStart ${unit}`);
    const front = await host.run(`systemctl show --value -p ActiveState ${frontOf(unit)}`);
    return front === 'active' && !command.includes('rollcall') && after[at] === before[at];
  });
}

export async function removeFronts(site: Site, unit: string): Promise<void> {
  const readRun = (host: Host): Promise<string> => host.run(`systemctl show --value -p InvocationID ${unit}`);
  const runs = await Promise.all(site.hosts.map(readRun));
  for (const host of site.hosts) await host.run(`rollcall service remove ${unit}`);
  site.say(`removed the front of ${unit}`);
  await judgeHosts(site, `${unit} runs on without its front`, async (host, at) => {
    const front = await host.run(`systemctl show --value -p LoadState ${frontOf(unit)}`);
    return front === 'not-found' && (await readRun(host)) === runs[at];
  });
}

async function judgeHosts(site: Site, measure: string, isSo: (host: Host, at: number) => Promise<boolean>) {
  const count = (await Promise.all(site.hosts.map(isSo))).filter(Boolean).length;
  const all = site.hosts.length;
  site.report({ measure, result: `${count} of ${all}`, bound: 'all', isMet: count === all });
}
