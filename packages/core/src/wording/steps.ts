/** The commands that the tables of advice name as a next step. None accepts a risk or gives up a host. */
import { type Fix, formatFix } from './fix.ts';

/** `fillFix` replaces those that a finding knows. */
export type Placeholder = 'SECRET' | 'HOST' | 'UNIT' | 'FILE' | 'UNIT_OR_FILE' | 'VARIABLE=FORMAT';

export interface Step extends Omit<Fix, 'host'> {
  /** `host` is that of the finding. */
  readonly on: 'hub' | 'host';
  readonly args: readonly (Placeholder | `--${string}`)[];
}

/** `{next}` in the text stands for the step. Advice to wait, to edit or to decide may have none. */
export type Remedy = readonly [text: string, next?: Step];
export type Advice = readonly [sentence: string, ...Remedy];

export const AGENT_STATUS: Step = { on: 'host', command: 'agent status', args: [] };
export const AGENT_PROBE: Step = { on: 'host', command: 'agent probe', args: [] };
export const SERVICE_LIST: Step = { on: 'host', command: 'service list', args: [] };
export const SERVICE_CHECK: Step = { on: 'host', command: 'service check', args: [] };
export const HUB_STATUS: Step = { on: 'hub', command: 'hub status', args: [] };
export const SCAN: Step = { on: 'hub', command: 'secret scan', args: ['SECRET'] };
export const SHOW_SECRET: Step = { on: 'hub', command: 'secret show', args: ['SECRET'] };
export const SHOW_HOST: Step = { on: 'hub', command: 'host show', args: ['HOST'] };
export const SHOW_PIN: Step = { on: 'hub', command: 'pin show', args: ['HOST'] };
export const LIST_AUTH_METHODS: Step = { on: 'hub', command: 'auth-method list', args: [] };
export const LIST_PLACES: Step = { on: 'host', command: 'service connect', args: ['FILE', '--dry-run'] };
export const DECLARE_LIST: Step = {
  on: 'hub',
  command: 'secret declare',
  args: ['SECRET', '--list', 'VARIABLE=FORMAT'],
};

/** Only on a terminal does the command find out whether a server checks the token. */
export function connectStep(...args: readonly Placeholder[]): Step {
  return { on: 'host', command: 'service connect', args, needsPerson: true };
}

/** Names are in lower case, and paths have a slash. */
export function hasPlaceholder({ args }: Fix): boolean {
  return args.some((word) => /^[A-Z_=]+$/.test(word));
}

/** The text with its step written out. The placeholders stay. */
export function spellOut(...[text, next]: Remedy): string {
  return next === undefined ? text : text.replace('{next}', `\`${formatFix(next)}\``);
}
