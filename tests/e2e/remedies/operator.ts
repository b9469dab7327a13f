/** An operator who reads no text. It takes commands from the JSON of other commands, and runs them on their hosts. */
import type { Fix } from '@rollcall/core/internal/fixes';
import type { RemedyRow } from '@rollcall/core/internal/remedies';
import type { Fleet } from '../harness/fleet.ts';

interface Answer {
  readonly fixes?: readonly Fix[];
  readonly blockers?: readonly Finding[];
  readonly unverified?: readonly Finding[];
  readonly error?: { readonly code: string };
}

export interface Finding {
  readonly code: string;
  readonly problem?: string;
  readonly remedy: RemedyRow;
}

/** The exit code of a command that has worked, and reports that something still blocks. */
const BLOCKED = 3;
/** These ask for confirmation, which a script gives with a flag. */
const CONFIRMED: ReadonlySet<string> = new Set(['service connect']);

export function createOperator(fleet: Fleet, secret: string) {
  const ran: string[] = [];

  async function run({ host, command, args }: Fix): Promise<Answer> {
    const onHost = host === undefined ? [] : ['--state', fleet.stateOf(host)];
    const yes = CONFIRMED.has(command) ? ['--yes'] : [];
    const result = await fleet.rollcall(...command.split(' '), ...args, ...onHost, ...yes, '--json');
    if (result.code !== 0 && result.code !== BLOCKED)
      throw new Error(`${command} ${args.join(' ')} failed: ${result.stdout}${result.stderr}`);
    return result.json<Answer>();
  }

  const readStatus = (): Promise<Answer> => run({ command: 'rotation status', args: [secret] });

  /** Runs each fix that needs no operator. If its answer has fixes, runs those, and then repeats it. */
  async function follow({ fixes = [] }: Answer, hasRepaired = false): Promise<void> {
    for (const fix of fixes.filter(({ needsPerson }) => hasRepaired || needsPerson !== true)) {
      ran.push(fix.command);
      const answer = await run(fix);
      if (answer.fixes === undefined || answer.fixes.length === 0) continue;
      await follow(answer);
      await run(fix);
    }
  }

  return {
    /** The commands that it has run so far. */
    ran,
    /** Returns the finding with this code, or with this error as its cause. */
    async find(code: string): Promise<Finding | undefined> {
      const { blockers = [], unverified = [] } = await readStatus();
      return [...blockers, ...unverified].find((one) => one.code === code || one.problem === code);
    },
    /** After a repair by hand, it also runs the fixes that had to wait for that. */
    async followFixes({ hasRepaired = false } = {}): Promise<void> {
      await follow(await readStatus(), hasRepaired);
    },
    /** Runs the option of a finding that has this command. It supplies only the reason. */
    async choose({ remedy }: Finding, command: string): Promise<void> {
      const option = remedy.options.find((one) => one.command === command);
      if (option === undefined) throw new Error(`no option ${command} in ${JSON.stringify(remedy)}`);
      ran.push(command);
      await run({ ...option, args: option.args.map((word) => (word === 'TEXT' ? 'decided in a test' : word)) });
    },
  };
}
