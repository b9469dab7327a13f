/** An operator without a recipe. After the import, it runs only commands that Rollcall prints, and answers their questions. */
import type { Host } from '../harness/hosts.ts';
import { countDone, readStatus } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { type Answers, type Typed, typeOnTerminal } from '../harness/terminal.ts';

export interface Application {
  /** The arguments of `rollcall secret import`, whose file is on the hub's host. */
  readonly source: string;
  /** What the program's manual says. */
  readonly answers?: Answers;
  /** For each host: the commands that re-encrypt its data. */
  readonly declaration?: string;
  /** Runs around the rotation, once the programs are connected. */
  readonly during?: (rotate: () => Promise<void>) => Promise<unknown>;
}

/** Copying the file to the hub's host is one of them, and the same command on each host is one. */
const MOST_ACTIONS = 8;
const ROTATION_MS = 900_000;
/** A rotation can be blocked briefly, as between a write and the scan that follows it. */
const STOPPED_MS = 60_000;
/** It confirms a plan, and trusts its own agents. It accepts a risk only if the application's answers do. */
const CONSENT: Answers = [
  [/(?:Connect|Import|Continue|Set up|Restart|Trust|Add these lines)[^?]*\? \[y\/N\] $/, 'y'],
  [/cannot tell which program reads .*Choose \[1\]: $/, ''],
];
const PRINTED = /^(?:(?:\S.* o|O)n (.+):| +(rollcall [a-z][^`#]*?)(?: +# on (\S+))?)$/gm;

/** Agrees to that risk when `rotation start` asks. */
export function accepting(code: string): Answers[number] {
  return [new RegExp(`would stop for ${code}:.*Accept this risk[^?]*\\? \\[y/N\\] $`), 'y'];
}

/** Agrees to rotate each secret that no server would test. */
export const SKIPPING_TEST: Answers[number] = [/To rotate without a test.* type (\S+): $/, '$1'];

/** Declares a variable as a signing key. */
export function signing(variable: string, lifetimeS: number): Answers {
  return [
    [new RegExp(`What is ${variable} for\\?`), 'signs'],
    [/How long must a signature stay valid/, `${lifetimeS}s`],
  ];
}

/** Resolves to the names of the rotated secrets. */
export async function rotateUnaided(site: Site, application: Application): Promise<string[]> {
  const { source, declaration, during = (rotate) => rotate() } = application;
  const operator = new Operator(site, application.answers ?? []);
  const imported = await operator.type([site.control], `rollcall secret import ${source}`);
  await operator.follow(imported, 'agent issuer-setup');
  await site.control.run(`rm ${/file (\S+)/.exec(source)?.[1]}`);
  let [scan = ''] = await operator.follow(imported, 'secret scan');
  await operator.follow(scan, 'service connect');
  if (declaration !== undefined) {
    await operator.type(site.hosts, declaration);
    // Only now can the key rotate.
    [scan = ''] = await operator.follow(imported, 'secret scan');
  }
  const secrets = /rollcall rotation start (.*?) --/.exec(scan)?.[1]?.split(' ') ?? [];
  await during(async () => {
    await operator.follow(scan, 'rotation start');
    await Promise.all(secrets.map((secret) => operator.finish(secret)));
  });
  const { actions, questions } = operator;
  site.report({
    measure: 'Actions after joining',
    result: `${actions} (secrets: ${secrets.length}, answers: ${questions})`,
    bound: `at most ${MOST_ACTIONS}`,
    isMet: actions <= MOST_ACTIONS && secrets.length > 0,
  });
  return secrets;
}

/** Types commands on terminals, and answers with `answers` or with its consent. */
export class Operator {
  actions = 1;
  questions = 0;
  readonly #site: Site;
  readonly #answers: Answers;

  constructor(site: Site, answers: Answers) {
    this.#site = site;
    this.#answers = [...answers, ...CONSENT];
  }

  /** On all hosts at once. A command that only looks has status 3 if it finds something to do. */
  async type(hosts: readonly Host[], command: string): Promise<string> {
    this.actions += 1;
    const all = await Promise.all(hosts.map((host) => typeOnTerminal(this.#site, host, command, this.#answers)));
    const failed = all.find(({ status }) => status !== 0 && !(status === 3 && / (?:scan|status)\b/.test(command)));
    const { output, questions } = failed ?? (all[0] as Typed);
    this.questions += questions;
    this.#site.say(`${hosts.map(({ name }) => name).join(', ')}# ${command}\n${output}\n`);
    if (failed !== undefined) throw new Error(`\`${command}\` has failed.`);
    return output;
  }

  /** Runs each printed command of that kind as it is, on the hosts that are named above it or beside it. */
  async follow(output: string, kind: string): Promise<string[]> {
    const { control, hosts } = this.#site;
    const outputs: string[] = [];
    let heading = '';
    for (const [, above, command = '', beside] of output.matchAll(PRINTED)) {
      heading = above ?? heading;
      if (!command.startsWith(`rollcall ${kind}`)) continue;
      const named = [control, ...hosts].filter(({ name }) => (beside ?? heading).split(/[ ,]+/).includes(name));
      outputs.push(await this.type(/^(?:service|agent) /.test(kind) ? named : [control], command));
    }
    return outputs;
  }

  /** It looks at the status only when the rotation has stopped. */
  async finish(secret: string): Promise<void> {
    let movingAtMs = Date.now();
    const isDone = async (): Promise<boolean> => {
      if (countDone(this.#site, secret) > 0) return true;
      const { verdict, outlook } = await readStatus(this.#site, secret);
      if (verdict !== 'blocked' && verdict !== 'unverified' && outlook !== 'ready') movingAtMs = Date.now();
      if (Date.now() - movingAtMs < STOPPED_MS) return false;
      const status = await this.type([this.#site.control], `rollcall rotation status ${secret}`);
      if (outlook !== 'ready' || (await this.follow(status, 'rotation advance')).length === 0)
        throw new Error(`The rotation of ${secret} has stopped.`);
      movingAtMs = Date.now();
      return false;
    };
    await this.#site.until(`the rotation of ${secret} ends`, isDone, ROTATION_MS);
  }
}
