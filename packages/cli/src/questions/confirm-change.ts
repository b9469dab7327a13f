/** Names what a command would cut off, before the command acts. */
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import { groupDependents } from '@rollcall/core/internal/faults';
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import type { PreviewBody } from '@rollcall/protocol/internal/preview';
import { nameWithSecret } from '../output/dependents.ts';
import { indented, wrap } from '../output/page.ts';
import type { Context } from '../verb.ts';

export interface YesOptions {
  readonly yes?: boolean;
}

type Kind = keyof PreviewBody;
type Change = { [One in Kind]: Required<Pick<PreviewBody, One>> }[Kind];

const losesToken =
  'this removes the token from the services, programs and stores listed below. The services will reject every caller, the programs will have no token to send, and the stores will receive no new versions';

const effects: Readonly<Record<Kind, string>> = {
  hosts: 'after this change, the hub can no longer update or check the following',
  rejoin: 'the host is online. If another machine joins with this token, the hub can no longer update the following',
  unassign: losesToken,
  endVersion: 'the following had this version when they last reported, and no newer version',
  deleteSecret: 'the following still depend on the secret, and the hub will forget them',
  setIssuer: 'this replaces a working issuer. No rotation can finish until the new one works',
  removeVerifier: 'after this change, rotations no longer wait for the following to accept a new version',
  moveHosts: losesToken,
  expirePool:
    'the following may still be running on the hosts that stopped sending heartbeats, and will receive no new versions',
  removePool: 'after this change, the hosts that run the following can no longer rejoin',
};

/** The change itself fails in the same way, with a better message. */
const repeatedByChange: readonly ErrorCode[] = ['hub_unreachable', 'operator_refused', 'malformed_request', 'usage'];

/** Asks the hub what the change would cut off, and continues like `confirmCutOff`. */
export async function confirmChange(
  context: Context,
  change: Change,
  options: YesOptions,
  question?: string,
): Promise<void> {
  const effect = effects[Object.keys(change)[0] as Kind];
  await confirmCutOff(context, { effect, names: await readNames(context, change) }, options, question);
}

/**
 * A command with its own `question` always asks it, and needs --yes in a script. Any other asks only on a terminal, and
 * only if it cuts something off.
 */
export async function confirmCutOff(
  context: Context,
  { effect, names }: { readonly effect: string; readonly names: readonly string[] },
  options: YesOptions,
  question?: string,
): Promise<void> {
  const { stdin, stderr } = context.io;
  if (names.length > 0) warn(context, `${effect}:`, names);
  if (question !== undefined || (names.length > 0 && stdin.isTerminal && stderr.isTerminal))
    await context.confirm(question ?? 'Continue?', options);
}

/** Warns, and asks only on a terminal, so that existing scripts still run. */
export async function confirmRisk(context: Context, risk: string, options: YesOptions): Promise<void> {
  const { stdin, stderr } = context.io;
  warn(context, risk);
  if (stdin.isTerminal && stderr.isTerminal) await context.confirm('Continue?', options);
}

/** A hub that cannot answer must not keep an operator from revoking access. */
async function readNames(context: Context, body: Change): Promise<string[]> {
  try {
    const { dependents, neededByData } = await context.hub().call(routes.previewChange, { body });
    if (neededByData !== undefined)
      warn(
        context,
        `data and backups that still need ${'endVersion' in body ? 'this version of ' : ''}${neededByData} become unreadable.`,
      );
    // Stores and issuers are few, and must not disappear below many programs.
    const isRare = ({ kind }: { readonly kind: string }): number => Number(kind === 'store' || kind === 'issuer');
    const sorted = dependents.toSorted((a, b) => isRare(b) - isRare(a));
    return groupDependents(sorted, () => null).map(nameWithSecret);
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    const cause = error.code === 'not_found' ? 'the hub is older than this rollcall command' : error.code;
    if (!repeatedByChange.includes(error.code))
      warn(context, `the hub cannot list the programs and stores that this change affects (${cause}).`);
    return [];
  }
}

/** Also with `--quiet` and `--json`, so that the log of a script has it. */
export function warn({ io, view }: Context, text: string, names: readonly string[] = []): void {
  const more = names.length - limits.outputListRows;
  const shown = [...names.slice(0, limits.outputListRows), ...(more > 0 ? [`… and ${more} more`] : [])];
  const lines = [...wrap(`Warning: ${text}`, view.width), ...shown.flatMap((name) => indented(name, view, 2))];
  io.stderr.write(`${lines.join('\n')}\n`);
}
