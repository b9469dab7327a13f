/**
 * Defines remedies: what an operator must do about a blocker, an unverified item or an error. A remedy is a sentence whose
 * commands are data, so the command line, JSON, the dashboard and notifications all show the same commands.
 */

/** The names that a finding can supply for its commands. */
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
  /** `host` is the host of the finding, and `awaitedHost` the one that it waits for, and `callerHost` that of its caller. */
  readonly on: 'hub' | 'host' | 'awaitedHost' | 'callerHost';
  readonly command: string;
  readonly args: readonly (string | Placeholder)[];
  /** A script must not run the command, because it asks questions or must follow an edit by hand. */
  readonly needsPerson?: true;
  /** The operator must choose this command, because it accepts a risk, gives something up, or fits only some cases. */
  readonly isOption?: true;
}

/** A string can contain facts in braces, such as `{version}`, but no command to run. */
export type Text = readonly (string | Step | Placeholder)[];

/** The reasons why the commands of a remedy cannot clear its finding alone. */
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
  /** Time clears the finding. `ifStuck` applies once it has lasted far longer than expected. */
  | { readonly kind: 'wait'; readonly text: Text; readonly ifStuck?: Remedy }
  /** The steps clear the finding. With `repair`, an operator must do something by hand too. */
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

/** Template tag for a finding that time clears. */
export const wait: Template = (strings, ...parts) => ({ kind: 'wait', text: text(strings, ...parts) });

/** Returns a template tag for a finding that should clear within minutes. `ifStuck` applies if it does not. */
export function waitOr(ifStuck: Remedy): Template {
  return (strings, ...parts) => ({ kind: 'wait', text: text(strings, ...parts), ifStuck });
}

/** Template tag for a finding that its commands clear. The test operator must have a case for it. */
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
