/**
 * The shared field test (see docs/contributing/field.md) for servers that accept only one secret. Such a server gets a
 * front: Rollcall's proxy on its port, which checks the callers' secret and holds requests while the server restarts.
 *
 * The test deploys the program on two hosts, and adds the fronts with `service connect --listen`. It then rotates the
 * secret, at first with "forgotten" callers that keep sending the old version, and finally removes the fronts. Callers
 * send requests during each step, and none may fail.
 */

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { rotateUnaided } from '../unaided/operator.ts';
import { type Call, type Caller, Refused } from './calls.ts';
import { connectFronts, removeFronts } from './connect-front.ts';
import type { Host } from './hosts.ts';
import type { Member } from './member.ts';
import { measurePlainRestart, restartingUnit } from './plain-restart.ts';
import { readCommands } from './recipe.ts';
import { rotateOnSchedules, untilDone, untilStopped } from './rotations.ts';
import type { Site } from './site.ts';

export interface Program extends Pick<Member, 'packages' | 'condaPackages'> {
  /** The name of its recipe, its secret, its systemd unit and its Unix user. */
  readonly name: string;
  readonly port: number;
  /** Additional flags for `secret import`. */
  readonly use?: string;
  /** An example request from the program's manual, as the answer when `service connect` asks for one. */
  readonly request?: string;
  /** Sets the program up as its manual says, with that secret, and starts its unit. */
  readonly install: (host: Host, secret: string, site: Site) => Promise<unknown>;
  /** Fills the running program with data. */
  readonly seed?: (caller: Caller, site: Site) => Promise<unknown>;
  /**
   * Each way in which a caller can use the secret. For each, the test runs one caller that reads a token file, and one
   * forgotten caller with its own copy of the secret.
   */
  readonly calls: Readonly<Record<string, Call>>;
  /** Callers without the secret, whose requests must not fail either. */
  readonly others?: Readonly<Record<string, Call>>;
  /** What the program itself loses when it restarts, each with a pattern for the warning in `rotation plan`. */
  readonly drops?: Readonly<Record<string, RegExp>>;
  /** Starts additional clients before the first rotation. The returned function runs after the last rotation. */
  readonly accompany?: (front: Front) => Promise<() => Promise<void>>;
}

export interface Front {
  readonly site: Site;
  /** The program's `ADDRESS:PORT` on each host. */
  readonly targets: readonly string[];
  /** Returns the value that the callers' token file contains now. */
  readonly secret: () => string;
  /** Calls each host repeatedly until the current step of the test finishes, and then reports the failures. */
  readonly keepCalling: (name: string, call: Call, pauseMs?: number) => void;
}

interface Callers extends Front {
  /**
   * Runs `work`, and meanwhile makes each caller close its connection after every call. This stands in for a restart of
   * the callers.
   */
  readonly reconnecting: (work: () => Promise<unknown>) => Promise<void>;
}

const PAUSE_MS = 250;
/** How long callers run before and after a command, so that it meets busy connections, and late failures count too. */
const MARGIN_MS = 2_000;

/** Returns the field test for this program. */
export function behindFront(program: Program): Member {
  return {
    ...program,
    hosts: ['app-1', 'app-2'],
    run: (site, isShort) => run(program, site, isShort),
    runUnaided: (site) => runUnaided(program, site),
  };
}

/**
 * Creates a Unix user and a systemd unit for a program whose package has no unit, and starts the unit. `files` maps
 * paths to the contents of files with the secret, which only that user can read.
 */
export async function startUnit(host: Host, name: string, command: string, files: Record<string, string>) {
  const settings = `User=${name}\nWorkingDirectory=~\nExecStart=${command}\nRestart=on-failure`;
  host.write(`/etc/systemd/system/${name}.service`, `[Service]\n${settings}\n`);
  await host.run(`useradd --system --create-home --home-dir /var/lib/${name} ${name}`);
  for (const [path, text] of Object.entries(files)) {
    await host.run(`runuser -u ${name} -- mkdir -p ${dirname(path)}`);
    host.write(path, text);
    await host.run(`chown ${name}: ${path}; chmod 600 ${path}`);
  }
  await host.run(`systemctl start ${name}`);
}

async function run(program: Program, site: Site, isShort: boolean): Promise<void> {
  const first = randomBytes(24).toString('hex');
  const { name: secret, use = '' } = program;
  await deploy(program, site, first);
  await site.control.run(`rollcall secret import ${secret} --file secret ${use}; rm secret
    rollcall service add callers --secret ${secret} --send-only
    rollcall secret policy ${secret} --unattended`);
  site.say(`deployed ${program.name}`);
  if (!isShort)
    await measurePlainRestart(site, {
      restart: (host) => restartingUnit(site, program.name, listensAt(host, program.port))(host),
      under: (work, counting) => underCallers(program, counting, 'in a plain restart', work),
    });
  await underCallers(program, site, 'while connecting', (callers) => connect(program, callers));
  const { stop, ...front } = createCallers(program, site);
  const finish = await program.accompany?.(front);
  try {
    for (const [name, call] of Object.entries({ ...program.calls, ...program.others })) front.keepCalling(name, call);
    await rotateWithForgottenCallers(program, front);
    const before = site.calls().length;
    if (!isShort) {
      await rotateOnSchedules(site, [program.name], 3);
      const calls = site.calls().length - before;
      site.report({ measure: 'Calls for a person in those', result: `${calls}`, bound: '0', isMet: calls === 0 });
    }
  } finally {
    await stop();
  }
  await finish?.();
  await evaluateVersion(program, front, 'The first version, at the front', first, 'refused');
  await evaluateVersion(program, front, 'The last version, at the front', front.secret(), 'accepted');
  await underCallers(program, site, 'while removing', () => removeFronts(site, program.name));
  await evaluateVersion(program, front, 'The first version, without the front', first, 'refused');
  await evaluateVersion(program, front, 'The last version, without the front', front.secret(), 'accepted');
}

/**
 * Rotates the secret as an operator without the recipe would. Only the first of the program's calls runs during the
 * rotation, because the operator's example request shows only that one.
 */
async function runUnaided(program: Program, site: Site): Promise<void> {
  const [first, { name, use = '', request, calls }] = [randomBytes(24).toString('hex'), program];
  await deploy(program, site, first);
  const shown = { ...program, calls: Object.fromEntries(Object.entries(calls).slice(0, 1)) };
  await rotateUnaided(site, {
    source: `${name} --file secret ${use}`,
    answers: request === undefined ? [] : [[/Request: $/, request]],
    async during(rotate) {
      await site.control.run(`rollcall service add callers --secret ${name} --send-only`);
      await site.eventually(site.control, 'test -s /etc/rollcall/tokens/callers/send');
      await underCallers(shown, site, 'while rotating', rotate);
    },
  });
  const front = createCallers(program, site);
  await removeFronts(site, name);
  await evaluateVersion(program, front, 'The first version, without the front', first, 'refused');
  await evaluateVersion(program, front, 'The last version, without the front', front.secret(), 'accepted');
}

const listensAt = ({ address }: Host, port: number): string => `bash -c ': < /dev/tcp/${address}/${port}'`;

/** Installs, starts and seeds the program on each host. Leaves the secret in /root/secret on the hub's host. */
async function deploy(program: Program, site: Site, secret: string): Promise<void> {
  const { port, calls, install, seed } = program;
  const start = async (host: Host): Promise<void> => {
    await install(host, secret, site);
    await site.eventually(host, listensAt(host, port));
    await seed?.({ name: Object.keys(calls)[0] ?? '', target: `${host.address}:${port}`, secret }, site);
  };
  await Promise.all(site.hosts.map(start));
  site.control.write('/root/secret', secret);
}

/**
 * Adds the fronts, and waits until `service check` passes. The callers keep their connections open, unless the command
 * warns about existing connections.
 */
async function connect({ name }: Program, { site, reconnecting }: Callers): Promise<void> {
  const [command = ''] = readCommands(name, 0);
  const check = () => Promise.all(site.hosts.map((host) => site.eventually(host, `rollcall service check ${name}`)));
  await ((await connectFronts(site, name, command)) ? reconnecting(check) : check());
}

/** Runs `work` while all callers send requests, and reports their failures in rows that are labeled with `when`. */
async function underCallers(program: Program, site: Site, when: string, work: (callers: Callers) => Promise<void>) {
  const { stop, ...callers } = createCallers(program, site, `, ${when}`);
  try {
    for (const [name, call] of Object.entries({ ...program.calls, ...program.others })) callers.keepCalling(name, call);
    await sleep(MARGIN_MS);
    await work(callers);
    await sleep(MARGIN_MS);
  } finally {
    await stop();
  }
}

function createCallers({ port }: Program, site: Site, when = ''): Callers & { readonly stop: () => Promise<void> } {
  const targets = site.hosts.map(({ address }) => `${address}:${port}`);
  const secret = (): string => readFileSync(`/proc/${site.control.pid}/root/etc/rollcall/tokens/callers/send`, 'utf8');
  const ending = new AbortController();
  const callers = new Map<string, Promise<boolean[][]>>();
  let hangsUp = false;
  const reconnecting: Callers['reconnecting'] = async (work) => {
    hangsUp = true;
    await work();
    hangsUp = false;
  };
  const keepCalling: Front['keepCalling'] = (name, call, pauseMs = PAUSE_MS) => {
    const repeat = async (target: string): Promise<boolean[]> => {
      const results: boolean[] = [];
      while (!ending.signal.aborted) {
        try {
          await call({ name, target, secret: secret(), hangsUp });
          results.push(true);
        } catch (error) {
          const { cause = '' } = error as Error;
          if (results.at(-1) !== false) site.say(`${name} failed at ${target}: ${String(error)} ${String(cause)}`);
          results.push(false);
        }
        await sleep(pauseMs);
      }
      return results;
    };
    callers.set(name, Promise.all(targets.map(repeat)));
  };
  const stop = async (): Promise<void> => {
    ending.abort();
    for (const [name, calling] of callers) {
      const results = (await calling).flat();
      const failed = results.filter((isGood) => !isGood).length;
      const isMet = failed === 0 && results.length > 0;
      const requests = { failed, sent: results.length };
      site.report({
        measure: `Failed calls of ${name}${when}`,
        result: `${failed} of ${results.length}`,
        bound: '0',
        isMet,
        requests,
      });
    }
  };
  return { site, targets, secret, keepCalling, reconnecting, stop };
}

/**
 * Rotates the secret while forgotten callers keep sending the first version. Checks that they stop the rotation, that
 * its status lists each of them, and that no answer reveals the new version to them. Then switches them to the token
 * file, and waits until the rotation is done.
 */
async function rotateWithForgottenCallers(program: Program, { site, secret, keepCalling }: Front): Promise<void> {
  const copies = new Map<string, string>();
  for (const [name, call] of Object.entries(program.calls)) {
    copies.set(`forgotten-${name}`, secret());
    keepCalling(`forgotten-${name}`, async (caller) => {
      const sent = copies.get(caller.name) ?? caller.secret;
      const answer = await call({ ...caller, secret: sent });
      if (secret() !== sent && answer.includes(secret())) throw new Error('The answer reveals the new version.');
      return answer;
    });
  }
  await evaluatePlan(program, site);
  await site.control.run(`rollcall rotation start ${program.name} --auto all`);
  await untilStopped(site, program.name, 'old_version_used', [...copies.keys()]);
  const status = await site.control.run(`rollcall rotation status ${program.name} || true`);
  const named = [...copies.keys()].filter((name) => status.includes(name)).length;
  const result = `${named} of ${copies.size}`;
  site.report({ measure: 'Forgotten callers in the status', result, bound: 'all', isMet: named === copies.size });
  copies.clear();
  site.say('the forgotten callers are named and repaired');
  await untilDone(site, program.name, 1);
}

/** Reports whether `rotation plan` prints each warning in the program's `drops`. */
async function evaluatePlan({ name, drops = {} }: Program, site: Site): Promise<void> {
  // Wait until the callers have been reported to the hub, and have called for long enough to count as steady.
  await sleep(6_000);
  const plan = await site.control.run(`rollcall rotation plan ${name} 2>&1 || true`);
  site.say(`the plan:\n${plan}`);
  for (const [what, words] of Object.entries(drops)) {
    const isMet = words.test(plan.replaceAll(/\s+/g, ' '));
    site.report({ measure: `The plan warns of ${what}`, result: isMet ? 'yes' : 'no', bound: 'yes', isMet });
  }
}

/** Sends `secret` to each host with each kind of call, and reports whether every outcome equals `bound`. */
async function evaluateVersion(
  { calls }: Program,
  { site, targets }: Front,
  measure: string,
  secret: string,
  bound: string,
) {
  const judge = (call: Call, target: string): Promise<string> =>
    call({ name: 'operator', target, secret }).then(
      () => 'accepted',
      (error: unknown) => (error instanceof Refused ? 'refused' : String(error)),
    );
  const results = await Promise.all(
    Object.values(calls).flatMap((call) => targets.map((target) => judge(call, target))),
  );
  const result = [...new Set(results)].join(', ');
  site.report({ measure, result, bound, isMet: result === bound });
}
