/**
 * The field test (see docs/contributing/field.md) of six servers that each accept only one value of a secret, in six
 * different protocols. Each secret rotates once by command and, in a full run, once on a schedule, while the server's
 * client or peer keeps calling.
 *
 * Five of the servers need a cutover, in which both sides switch at the same moment. Their interruption is compared
 * with that of a plain restart. The sixth gets a front, Rollcall's proxy on its port, and must not fail any request.
 */
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { readRecipe } from '../harness/recipe.ts';
import { listRotations, readStatus, untilDone, untilPhase } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { type Attempts, attemptDuring } from './attempts.ts';
import { type Program, programs } from './programs.ts';

const RECIPE = 'Servers with one value';
const PROPOSED_POLICY = /rollcall secret policy \S+ --switch together/;
/** How much longer the interruption of a rotation may be than that of a plain restart. */
const ALLOWANCE_MS = 3_000;

type Pair = readonly [server: Host, client: Host];

export const protocols: Member = {
  recipe: RECIPE,
  packages: [
    ...['amqp-tools', 'bind9', 'bind9-dnsutils', 'ldap-utils', 'libnss-ldapd', 'nats-server', 'netcat-openbsd'],
    ...['nslcd', 'openssl', 'rabbitmq-server', 'rsync', 'slapd'],
  ],
  hosts: ['server', 'client'],
  async run(site, isShort) {
    const pair = site.hosts as Pair;
    for (const { deploy, first } of programs)
      for (const [at, host] of pair.entries()) await host.run(`VALUE='${first}'\n{\n${deploy[at]}\n} >&2`);
    site.say('deployed the programs');
    const plain = new Map<Program, Attempts>();
    for (const program of programs) plain.set(program, await restartTogether(site, pair, program));
    site.say('restarted each without Rollcall');
    let block = 0;
    for (const program of programs) {
      await connect(site, pair, program, block);
      block += program.connects.length;
    }
    await Promise.all(programs.map((program) => rotate(site, pair, program, plain.get(program) as Attempts, isShort)));
    const calls = site.calls().length;
    site.report({ measure: 'Notifications of a problem', result: `${calls}`, bound: '0', isMet: calls === 0 });
    for (const program of programs) await expectOnlyCurrent(site, pair, program, 'the first value', program.first);
    for (const program of isShort ? [] : programs) await rotateToBrokenValue(site, pair, program);
  },
};

/**
 * Runs `work` while the client keeps checking that the two sides work together, and returns the results of the checks.
 */
function during(
  site: Site,
  [, client]: Pair,
  { secret, works }: Program,
  work: () => Promise<unknown>,
): Promise<Attempts> {
  return attemptDuring(site, client, { name: secret, script: works }, work);
}

/** Restarts both sides at once without Rollcall, to measure the interruption of a plain restart. */
function restartTogether(site: Site, pair: Pair, program: Program): Promise<Attempts> {
  const restart = (host: Host, at: number): unknown =>
    program.units[at] && host.run(`systemctl restart ${program.units[at]}`);
  return during(site, pair, program, () => Promise.all(pair.map(restart)));
}

/**
 * Imports the secret, and runs the program's code blocks from the recipe. Then runs the `secret policy` command that
 * those blocks propose. Throws unless they propose a cutover for exactly the programs without a front.
 */
async function connect(site: Site, pair: Pair, program: Program, firstBlock: number): Promise<void> {
  const { secret, first, connects, hasFront } = program;
  const hostsOf = (where: string): Host[] => pair.filter(({ name }) => where === 'both' || where === name);
  const users = connects.flatMap(hostsOf);
  site.control.write('/root/value', first);
  await site.control.run(
    `rollcall secret import ${secret} --file value --format keep --use sent --used-by ${users.map(({ name }) => name).join(' ')} 2>&1; rm value`,
  );
  for (const host of users) await site.eventually(host, `rollcall agent status | grep -w ${secret}`);
  const outputs: string[] = [];
  for (const [at, where] of connects.entries()) {
    const command = `${readRecipe(RECIPE, 'sh', firstBlock + at).trim()} --yes 2>&1`;
    outputs.push(...(await Promise.all(hostsOf(where).map((host) => host.run(command)))));
  }
  const [policy] = PROPOSED_POLICY.exec(outputs.join()) ?? [];
  if ((policy === undefined) !== (hasFront === true)) throw new Error(`Unexpected advice:\n${outputs.join('\n')}`);
  if (policy !== undefined) await site.control.run(policy);
  await site.control.run(`rollcall secret policy ${secret} --unattended`);
  site.say(`connected ${program.name}`);
}

/** Rotates the program's secret, and reports whether each rotation was verified, and how it affected the client. */
async function rotate(site: Site, pair: Pair, program: Program, plain: Attempts, isShort: boolean): Promise<void> {
  const { control } = site;
  const { name, secret } = program;
  const results: string[] = [];
  const finish = async (): Promise<void> => {
    await untilDone(site, secret, results.length + 1);
    const { verification } = await readStatus(site, secret);
    results.push(verification?.verified ? 'verified' : `not verified (${verification?.reasons[0]?.code})`);
    site.say(`${name}: rotation ${results.length} is ${results.at(-1)}`);
  };
  const attempts = await during(site, pair, program, async () => {
    await control.run(`rollcall rotation start ${secret} --auto all`);
    await finish();
    if (isShort) return;
    await control.run(`rollcall secret policy ${secret} --every 10s`);
    await site.until(`the schedule of ${secret} starts`, async () => (await listRotations(site, secret)).length > 1);
    await control.run(`rollcall secret policy ${secret} --unset every`);
    await finish();
  });
  const isVerified = results.every((result) => result === 'verified');
  site.report({ measure: name, result: results.join(', '), bound: 'verified', isMet: isVerified });
  reportInterruption(site, program, attempts, plain);
}

function reportInterruption(site: Site, { name, hasFront }: Program, attempts: Attempts, plain: Attempts): void {
  const { failed, sent, interruptionMs } = attempts;
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
  const counts = { requests: { failed, sent }, plainRestart: { failed: plain.failed, sent: plain.sent } };
  if (hasFront) {
    site.report({
      measure: `${name}: failed requests`,
      result: `${failed} of ${sent}`,
      bound: '0',
      isMet: failed === 0,
      ...counts,
    });
    return;
  }
  site.report({
    measure: `${name}: longest interruption`,
    result: seconds(interruptionMs),
    bound: `${seconds(plain.interruptionMs)} of a plain restart, plus ${seconds(ALLOWANCE_MS)}`,
    isMet: interruptionMs <= plain.interruptionMs + ALLOWANCE_MS,
    ...counts,
  });
}

/** Rotates to a value with which the server cannot start, if the program has one, and expects an automatic rollback. */
async function rotateToBrokenValue(site: Site, pair: Pair, program: Program): Promise<void> {
  const { name, secret, broken } = program;
  if (broken === undefined) return;
  site.control.write('/root/value', broken);
  const { interruptionMs } = await during(site, pair, program, async () => {
    await site.control.run(`rollcall rotation start ${secret} --auto all --value-file value; rm value`);
    await untilPhase(site, secret, 'rolled_back');
  });
  const result = `rolled back, after an interruption of ${Math.ceil(interruptionMs / 1_000)} s`;
  site.report({ measure: `${name}: a broken value`, result, isMet: true });
  await expectOnlyCurrent(site, pair, program, 'the broken value', broken);
}

/** Reports whether the server itself accepts the value that its client uses now, and rejects `other`. */
async function expectOnlyCurrent(
  site: Site,
  [, client]: Pair,
  program: Program,
  label: string,
  other: string,
): Promise<void> {
  const ask = async (value: string): Promise<string> =>
    (await client.run(`VALUE=${value}; (${program.accepts}) >&2 && echo accepted || echo rejected`)).trim();
  const result = `${await ask(`$(${program.current})`)}, ${await ask(`'${other}'`)}`;
  const bound = 'accepted, rejected';
  site.report({ measure: `${program.name}: the current and ${label}`, result, bound, isMet: result === bound });
}
