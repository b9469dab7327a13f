/**
 * The field test (see docs/contributing/field.md) of nineteen programs as Debian ships them, and of three host daemons
 * whose child processes ("guests") stand in for virtual machines.
 *
 * Each program is connected with the commands that Rollcall prints, and its secret is rotated. The test then asks the
 * program itself which value it uses. It also compares the unit's conduct (such as its signals, child processes and
 * sockets) with controls: a plain restart, a plain reload and no action, all observed before the unit was connected.
 */
import { randomBytes } from 'node:crypto';
import { NotYet } from '../../e2e/harness/wait-until.ts';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import type { Row, Site } from '../harness/site.ts';
import { Callers } from './callers.ts';
import { checkers } from './checkers.ts';
import { type Conduct, compare, watchUnit } from './conduct.ts';
import { deploy } from './deploy.ts';
import { countGuests, hostDaemons } from './host-daemons.ts';
import { Operator, Refusal } from './operator.ts';
import { hasFront, judgePort, readUnit, removeFront } from './ports.ts';
import type { Bench, Program } from './program.ts';
import { startRecorder } from './recorder.ts';
import { senders } from './senders.ts';
import { rotateWholeHost } from './whole-host.ts';

const LEAST_ROTATED = 17;
const GUEST_ROTATIONS = 3;
const programs = [...senders, ...checkers];

/** One deployed program. `first` is the value of its secret before the first rotation. */
interface Trial {
  readonly site: Site;
  readonly bench: Bench;
  readonly program: Program;
  readonly first: string;
}

interface Outcome {
  /** `falsely done` means that the rotation finished, but the program does not use only the new value. */
  readonly kind: 'rotated' | 'refused' | 'falsely done' | 'failed';
  readonly rows: readonly Row[];
}

export const stock: Member = {
  recipe: 'Programs from Debian',
  packages: [...new Set(['procps', 'strace', ...programs.flatMap(({ packages = [] }) => packages)])].sort(),
  hosts: ['web'],
  async run(site, isShort) {
    await using cleanup = new AsyncDisposableStack();
    const { control } = site;
    const bench = { control, web: site.hosts[0] as Host, recorder: await startRecorder(control.address, cleanup) };
    const values = await deploy(bench, [...programs, ...hostDaemons]);
    const trials = [...values].map(([program, first]): Trial => ({ site, bench, program, first }));
    site.say('deployed the programs');
    const watched = await Promise.allSettled(trials.map(watchControls));
    const faults = watched.flatMap((one) => (one.status === 'rejected' ? String(one.reason) : []));
    if (faults.length > 0) throw new Error(faults.join('\n'));
    const controls = watched.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    site.say('restarted and reloaded each without Rollcall');
    const outcomes = await Promise.all(trials.map((trial, at) => judge(trial, controls[at] ?? new Map(), isShort)));
    const count = (kind: Outcome['kind']): number =>
      outcomes.slice(0, programs.length).filter((one) => one.kind === kind).length;
    site.report(
      ...outcomes.flatMap(({ rows }) => rows),
      {
        measure: 'Programs with the new value',
        result: `${count('rotated')} of ${programs.length}`,
        bound: `at least ${LEAST_ROTATED}`,
        isMet: count('rotated') >= LEAST_ROTATED,
      },
      { measure: 'Falsely done', result: `${count('falsely done')}`, bound: '0', isMet: count('falsely done') === 0 },
    );
  },
  async runUnaided(site) {
    await using cleanup = new AsyncDisposableStack();
    const { control } = site;
    const bench = { control, web: site.hosts[0] as Host, recorder: await startRecorder(control.address, cleanup) };
    // Skip programs that need a short secret, because the import of a whole file ignores such short values.
    const values = await deploy(
      bench,
      programs.filter(({ length }) => length === undefined),
    );
    const trials = [...values].map(([program, first]): Trial => ({ site, bench, program, first }));
    if ((await Promise.all(trials.map((trial) => uses(trial, trial.first)))).includes(false))
      throw new Error('A program lacks its first value.');
    const secrets = await rotateWholeHost(site, bench, values);
    const hasNew = async (trial: Trial): Promise<Row> => {
      const { program, first } = trial;
      const name = secrets.find((secret) => secret.includes(`-${program.name}`)) ?? '';
      const current = await readCurrent(bench.web, { ...program, name });
      const isMet = !(await uses(trial, first)) && (await uses(trial, current));
      return { measure: program.name, result: `${isMet ? 'has' : 'lacks'} the new value`, isMet };
    };
    for (const trial of trials) site.report(await hasNew(trial));
  },
};

/**
 * Returns whether the program uses this value. Retries, for up to 90 seconds, only while the program gives no answer.
 */
async function uses({ site, bench, program }: Trial, value: string): Promise<boolean> {
  const ask = (): Promise<{ isUsed: boolean }> =>
    program.uses(bench, program.name, value).then(
      (isUsed) => ({ isUsed }),
      (error: unknown) => Promise.reject(new NotYet(String(error))),
    );
  return (await site.until(`${program.name} answers`, ask, 90_000)).isUsed;
}

/**
 * Returns how the unit behaves before it is connected, for each of no action, a reload and a restart. The map is empty
 * for a host daemon and for a program without a unit. Throws if the program's `uses` check cannot tell its first value
 * from a random one.
 */
async function watchControls(trial: Trial): Promise<Map<string, Conduct>> {
  const { bench, program, first } = trial;
  const { name, unit } = program;
  if (!(await uses(trial, first)) || (await uses(trial, randomBytes(first.length / 2).toString('hex'))))
    throw new Error(`The question to ${name} does not show its first value.`);
  const controls = new Map<string, Conduct>();
  if (unit === undefined || hostDaemons.includes(program)) return controls;
  const canReload = (await bench.web.run(`systemctl show -P CanReload ${unit}`)) === 'yes';
  for (const verb of ['is-active', ...(canReload ? ['reload'] : []), 'restart']) {
    const act = async (): Promise<void> => {
      if (verb !== 'is-active') await bench.web.run(`systemctl ${verb} ${unit}; sleep 3`);
      await uses(trial, first);
    };
    controls.set(verb === 'is-active' ? 'no restart' : `systemctl ${verb}`, await watchUnit(bench.web, program, act));
  }
  return controls;
}

/**
 * Connects the program, rotates its secret, and returns the outcome with its rows. If Rollcall refuses the program, the
 * row passes only if the refusal offers a remedy, the program still uses its value, and it is neither a host daemon nor
 * a server with a `port`.
 */
async function judge(trial: Trial, controls: ReadonlyMap<string, Conduct>, isShort: boolean): Promise<Outcome> {
  const { site, bench, program, first } = trial;
  const operator = new Operator(site, bench, program);
  const hasGuests = hostDaemons.includes(program);
  const rotations = hasGuests && !isShort ? GUEST_ROTATIONS : 1;
  const outcome = (kind: Outcome['kind'], result: string, isMet: boolean, ...more: readonly Row[]): Outcome => {
    site.say(`${program.name}: ${result}`);
    const commands = operator.followed.map((command) => command.replace('rollcall service ', '')).join('; ');
    return { kind, rows: [{ measure: program.name, result, bound: commands || 'no command', isMet }, ...more] };
  };
  await using callers = new Callers(site, bench.web, program);
  try {
    const before = await readUnit(bench.web, program);
    await operator.import(first);
    await callers.start();
    await operator.connect();
    let hasNew = false;
    let current = '';
    const usesOnlyNew = async (): Promise<boolean> =>
      !(await uses(trial, first).catch(() => true)) && (await uses(trial, current).catch(() => false));
    const conduct = await watchUnit(bench.web, program, async () => {
      for (let round = 0; round < rotations; round += 1) await operator.rotate();
      // Stop the callers first, because checking a connection pool's value closes its sessions at the database.
      await callers.stop();
      current = await readCurrent(bench.web, program);
      // This check comes last, as in the controls, so that the program has the same processes afterwards.
      hasNew = await usesOnlyNew();
    });
    const more = hasGuests ? [await judgeGuests(trial, rotations)] : judgeConduct(program, conduct, controls);
    more.push(...(await judgePort(bench.web, program, before)));
    if (hasNew && hasFront(program)) {
      more.push(await callers.during(() => removeFront(bench.web, program, operator)));
      // Check again, because until now the front has answered instead of the server.
      hasNew = await usesOnlyNew();
    }
    more.push(...(await callers.judge()));
    if (!hasNew) return outcome('falsely done', 'done, without the new value', false, ...more);
    return outcome('rotated', 'has the new value', true, ...more);
  } catch (error) {
    if (!(error instanceof Refusal)) {
      site.say(String(error));
      return outcome('failed', String(error).split('\n')[0] ?? '', false);
    }
    const hasRemedy = /^ *(?:hint|fix|next)\b|`rollcall |^ +rollcall /im.test(error.message);
    const serves = await uses(trial, first).catch(() => false);
    const result = `refused ${hasRemedy ? 'with' : 'without'} a remedy, and ${serves ? 'keeps' : 'has lost'} its value`;
    return outcome('refused', result, hasRemedy && serves && !hasGuests && program.port === undefined);
  }
}

/**
 * Returns the secret's current value according to the agent, and not to the program's own file. This adds a token file,
 * so it must be called after the last rotation.
 */
async function readCurrent(web: Host, { name, login }: Program): Promise<string> {
  const value = await web.run(`rollcall run --secret CURRENT=${name} -- printenv CURRENT`);
  return login ? decodeURIComponent(new URL(value).password) : value;
}

/** Compares the unit's conduct during the rotation with the most similar control. Returns no row without controls. */
function judgeConduct({ name }: Program, seen: Conduct, controls: ReadonlyMap<string, Conduct>): Row[] {
  const [closest] = [...controls]
    .map(([action, control]) => ({ action, differences: compare(seen, control) }))
    .reverse()
    .toSorted((a, b) => a.differences.length - b.differences.length);
  if (closest === undefined) return [];
  const { action, differences } = closest;
  const result = differences.length === 0 ? `the same (${seen.signals || 'no signal seen'})` : differences.join('; ');
  return [{ measure: `${name}: conduct`, result, bound: `as with ${action}`, isMet: differences.length === 0 }];
}

/** Returns the row that says whether all guests of a host daemon have survived its restarts. */
async function judgeGuests({ bench, program }: Trial, rotations: number): Promise<Row> {
  const { started, running } = await countGuests(bench.web, program);
  return {
    measure: `${program.name}: guests`,
    result: `${running} of ${started} run after ${rotations} rotations`,
    bound: 'all, from each start',
    isMet: running === started && started > rotations,
  };
}
