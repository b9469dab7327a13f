/**
 * Defines remedies, and the template tags with which they are written. A remedy tells an operator what to do about a
 * "finding": a blocker of a rotation, something that Rollcall cannot verify, or an error. It is a sentence whose
 * commands are structured data, so that the command line, JSON output, the dashboard and notifications all show the
 * same commands.
 */

/** The kinds of values that a finding can supply as arguments for the commands of its remedy. */
export type Fact =
  | 'secret'
  | 'code'
  | 'host'
  | 'awaitedHost'
  | 'callerHost'
  | 'participant'
  | 'place'
  | 'hostAndPlace'
  | 'lastCall'
  | 'unit'
  | 'file'
  | 'unitOrFile'
  | 'composeService'
  | 'serviceName';

/** An argument that is not known in advance. Without `fact`, only an operator can supply it. */
export interface Placeholder {
  /** Printed while the value is unknown, such as `HOST`. */
  readonly label: string;
  readonly fact?: Fact;
  /** The command also works without this argument, so an unknown value is left out. */
  readonly isOptional?: true;
}

/** A `rollcall` command inside a remedy. */
export interface Step {
  /**
   * Where to run the command: against the hub, on the finding's host (`host`), on the host that the finding waits for
   * (`awaitedHost`), or on the host of the finding's caller (`callerHost`).
   */
  readonly on: 'hub' | 'host' | 'awaitedHost' | 'callerHost';
  readonly command: string;
  readonly args: readonly (string | Placeholder)[];
  /** A script must not run the command, because it asks questions or must follow an edit by hand. */
  readonly needsPerson?: true;
  /** The operator must choose this command, because it accepts a risk, gives something up, or fits only some cases. */
  readonly isOption?: true;
}

/**
 * The parts of a remedy's sentence. A string may contain facts in braces, such as `{version}`, but no command to run.
 */
export type Text = readonly (string | Step | Placeholder)[];

/** For each kind of manual repair, the reason why a remedy's commands cannot resolve the finding alone. */
export const repairs: Readonly<Record<Repair, string>> = {
  settings: 'An operator must edit the settings of an agent or an issuer.',
  host: 'The fault is in a host: its disk, clock, permissions, network or processes.',
  hub: 'The fault is in the machine, database or process of the hub.',
  program: 'The fault is in a program or its configuration, which Rollcall does not control.',
  external: 'The fault is in a database, store or vendor, which Rollcall does not administer.',
  upgrade: 'An operator must install a newer agent.',
  input: 'A command needs a terminal, a file from another machine, or a value that only an operator knows.',
};
export type Repair = 'settings' | 'host' | 'hub' | 'program' | 'external' | 'upgrade' | 'input';

export type Remedy =
  /** The finding resolves itself in time. `ifStuck` applies once it has lasted far longer than expected. */
  | { readonly kind: 'wait'; readonly text: Text; readonly ifStuck?: Remedy }
  /** The commands resolve the finding. If `repair` is set, an operator must also do something by hand. */
  | { readonly kind: 'run'; readonly text: Text; readonly repair?: Repair }
  /** No command is right in every case, so the operator must choose. */
  | { readonly kind: 'decide'; readonly text: Text };

/** The cause of a finding as a sentence, and its remedy. */
export type Advice = readonly [cause: string, remedy: Remedy];

type Part = Text[number] | Text;
type Template = (strings: TemplateStringsArray, ...parts: readonly Part[]) => Remedy;

/** Template tag that builds a text, for use in several remedies. */
export function text(strings: TemplateStringsArray, ...parts: readonly Part[]): Text {
  return strings.flatMap((string, at) => [string, parts[at] ?? []].flat());
}

/** Template tag for the remedy of a finding that resolves itself in time. */
export const wait: Template = (strings, ...parts) => ({ kind: 'wait', text: text(strings, ...parts) });

/** Returns a template tag for a finding that should resolve itself within minutes. `ifStuck` applies if it does not. */
export function waitOr(ifStuck: Remedy): Template {
  return (strings, ...parts) => ({ kind: 'wait', text: text(strings, ...parts), ifStuck });
}

/**
 * Template tag for a remedy whose commands resolve the finding. The simulated operator in the tests must have a case
 * for each such remedy.
 */
export const run: Template = (strings, ...parts) => ({ kind: 'run', text: text(strings, ...parts) });

/** Returns a template tag for a finding that needs work by hand. Its commands show the fault, or test the repair. */
export function repair(reason: Repair): Template {
  return (strings, ...parts) => ({ kind: 'run', text: text(strings, ...parts), repair: reason });
}

/** Template tag for a finding about which the operator must decide. */
export const decide: Template = (strings, ...parts) => ({ kind: 'decide', text: text(strings, ...parts) });

/** Returns the commands of a remedy, in the order of its text. */
export function stepsOf(remedy: Remedy): Step[] {
  return remedy.text.filter((part) => typeof part === 'object' && 'command' in part);
}
