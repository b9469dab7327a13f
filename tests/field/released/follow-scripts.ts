/** Sets hosts up with the scripts of a release, and rotates their secrets under traffic. `common.sh` describes a script. */
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../e2e/harness/child.ts';
import type { Release } from '../../e2e/harness/previous-release.ts';
import { sleep } from '../../e2e/harness/wait-until.ts';
import type { Host } from '../harness/hosts.ts';
import { countDone } from '../harness/rotations.ts';
import type { Row, Site } from '../harness/site.ts';

export interface Scripts {
  readonly release: Release;
  readonly folder: string;
  readonly isUpgraded: boolean;
}

/** One script on one host. */
interface Setup {
  readonly script: string;
  readonly host: Host;
}

const DIR = '/usr/share/released';
const PAUSE_MS = 1_000;
const ROTATION_MS = 600_000;

/** The trace shows which command has failed. */
const within = (script: string, command: string): string =>
  `umask 022; . ${DIR}/common.sh; . ${DIR}/${script}; set -x; ${command}`;

export async function followScripts(site: Site, plan: Scripts): Promise<void> {
  const { control, hosts, say } = site;
  const scripts = await copyScripts(site, plan);
  const setups = scripts.flatMap((script) => (hosts.length > 0 ? hosts : [control]).map((host) => ({ script, host })));
  const secrets = new Set<string>();
  for (const script of scripts) {
    await Promise.all(hosts.map((host) => host.run(within(script, 'deploy'))));
    const names = await control.run(within(script, 'on_hub >&2; echo "$secrets"'));
    for (const name of names.split(' ')) secrets.add(name);
    const own = setups.filter((setup) => setup.script === script);
    await Promise.all(own.map(({ host }) => host.run(within(script, 'on_host; eventually call'))));
    say(`followed ${script}`);
  }

  await underCalls(site, setups, async () => {
    if (plan.isUpgraded) for (const host of [control, ...hosts]) await host.upgrade();
    say(`rotating with ${await control.run('rollcall --version')}`);
    for (const secret of secrets)
      await control.run(`rollcall secret policy ${secret} --unattended; rollcall rotation start ${secret} --auto all`);
    await untilRotated(site, [...secrets]);
  });
  for (const setup of setups) site.report(await judge(site, setup, 'has only the new version', 'verify'));
  // An upgrade leaves the wrappers and fronts of the release running, so only now does today's code read their settings.
  const restart = 'systemctl restart $units; eventually call; verify; afterwards';
  for (const setup of setups) site.report(await judge(site, setup, 'also after a restart', restart));
}

/** The programs come from the release's commit, so today's members can change theirs. Returns the names of the scripts. */
async function copyScripts({ control, hosts }: Site, { release, folder }: Scripts): Promise<string[]> {
  const programs = execFileSync('git', ['archive', release.commit, 'tests/field', 'deploy/ansible'], { cwd: root });
  const from = join(import.meta.dirname, release.name, folder);
  for (const host of [control, ...hosts]) {
    host.copy(from, DIR);
    for (const name of ['common.sh', 'terminal.py']) host.copy(join(import.meta.dirname, name), `${DIR}/${name}`);
    host.write(`${DIR}/programs.tar`, programs);
    await host.run(`cd ${DIR}; tar -xf programs.tar; chmod -R a+rX,go-w .`);
  }
  return readdirSync(from)
    .filter((name) => name.endsWith('.sh'))
    .sort();
}

/** A setup that the release rotated unattended must not need a person now. */
async function untilRotated(site: Site, secrets: readonly string[]): Promise<void> {
  const unfinished = (): string[] => secrets.filter((secret) => countDone(site, secret) === 0);
  try {
    await site.until('the rotations are done', () => unfinished().length === 0 || site.calls().length > 0, ROTATION_MS);
    if (site.calls().length > 0) throw new Error('The hub has called for a person.');
  } finally {
    for (const secret of unfinished()) site.say(await site.control.run(`rollcall rotation status ${secret} || true`));
  }
}

async function underCalls(site: Site, setups: readonly Setup[], work: () => Promise<void>): Promise<void> {
  const ending = new AbortController();
  const callers = setups.map(async ({ script, host }): Promise<Row> => {
    let sent = 0;
    let failed = 0;
    for (; !ending.signal.aborted; await sleep(PAUSE_MS)) {
      sent += 1;
      try {
        await host.run(within(script, 'call'));
      } catch (error) {
        failed += 1;
        if (failed === 1) site.say(String(error));
      }
    }
    const measure = `${script} on ${host.name}: failed calls`;
    return { measure, result: `${failed} of ${sent}`, bound: '0', isMet: failed === 0 };
  });
  await work().finally(() => ending.abort());
  site.report(...(await Promise.all(callers)));
}

async function judge({ say }: Site, { script, host }: Setup, claim: string, command: string): Promise<Row> {
  const measure = `${script} on ${host.name}: ${claim}`;
  try {
    await host.run(within(script, command));
    return { measure, result: 'yes', isMet: true };
  } catch (error) {
    say(String(error));
    return { measure, result: 'no', isMet: false };
  }
}
