/**
 * `rollcall auth-method`: lists, allows and denies the methods with which hosts authenticate to the hub, which are
 * `shared-token`, `host-token` and `mtls`. A setting applies to the whole fleet, unless `--host` makes it an override
 * for one host. `reset` removes such an override. Each change needs a reason, which the hub writes to its audit log.
 */

import { parseAuthMethod } from '@rollcall/core/auth-methods';
import { parseHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type AuthMethodRow, type DecideAuthMethodBody, routes } from '@rollcall/protocol';
import { formatAuthMethods } from '../../output/auth-methods.ts';
import { wrap } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun, type Result } from '../../verb.ts';

interface DecideOptions {
  readonly host?: string;
  readonly reason: string;
}

const hostOption = { flags: '--host <host>', description: 'apply to this host only' };
const reasonOption = {
  flags: '--reason <text>',
  description: `reason for the audit log, up to ${limits.authMethodReasonCharacters} characters`,
  required: true,
};
const AUTH_METHOD = '<auth-method>';

const list = defineVerb({
  usage: 'list',
  summary: 'List auth methods and how many hosts use each',
  examples: ['rollcall auth-method list'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listAuthMethods);
    return { json: answer, text: formatAuthMethods(answer, context.view) };
  },
});

const allow = defineVerb<DecideOptions>({
  usage: `allow ${AUTH_METHOD}`,
  summary: 'Accept an auth method',
  examples: [
    'rollcall auth-method allow shared-token --reason "for printers"',
    'rollcall auth-method allow shared-token --host web-1 --reason "old agent"',
  ],
  options: [hostOption, reasonOption],
  run: (context, [authMethod], options) => decide(context, authMethod, { isAccepted: true, ...bodyOf(options) }),
});

const deny = defineVerb<DecideOptions & { readonly exclude?: readonly string[] }>({
  usage: `deny ${AUTH_METHOD}`,
  summary: 'Reject an auth method immediately',
  details: 'To phase it out instead, use `rollcall disable`.',
  examples: [
    'rollcall auth-method deny shared-token --host web-1 --reason "upgraded"',
    'rollcall auth-method deny shared-token --reason "leaked" --exclude old-1',
  ],
  options: [
    hostOption,
    reasonOption,
    { flags: '--exclude <host...>', description: 'hosts that may be locked out by this change' },
  ],
  run: (context, [authMethod], { exclude, ...options }) => {
    if (options.host !== undefined && exclude !== undefined)
      throw usageError('--host and --exclude cannot be combined', 'Remove --exclude.');
    const excluded = exclude === undefined ? {} : { exclude: exclude.map((id) => parseHostId(id)) };
    return decide(context, authMethod, { isAccepted: false, ...bodyOf(options), ...excluded });
  },
});

const reset = defineVerb<{ readonly host: string; readonly reason: string }>({
  usage: `reset ${AUTH_METHOD}`,
  summary: 'Remove a host’s override, so that the fleet’s setting applies',
  examples: ['rollcall auth-method reset shared-token --host web-1 --reason "no exception"'],
  options: [{ ...hostOption, description: 'host whose override to remove', required: true }, reasonOption],
  run: async (context, [text], { host, reason }) => {
    const body = { host: parseHostId(host), reason: reasonOf(reason) };
    const answer = await context.hub().call(routes.clearAuthMethod, { params: { name: parseAuthMethod(text) }, body });
    return decided(context, answer, body.host);
  },
});

export const authMethodNoun: Noun = {
  verbs: [list, allow, deny, reset],
};

/** Asks the hub to allow or deny the auth method that `text` names, and formats the response. */
async function decide(context: Context, text: string | undefined, body: DecideAuthMethodBody): Promise<Result> {
  const answer = await context.hub().call(routes.decideAuthMethod, { params: { name: parseAuthMethod(text) }, body });
  return decided(context, answer, body.host);
}

/** Formats the setting that now applies to `host`, or to the fleet if `host` is `undefined`. */
function decided({ view }: Context, answer: AuthMethodRow, host: string | undefined): Result {
  const scope = host === undefined ? 'the fleet' : host;
  const text = `${answer.authMethod} is now ${answer.accepted === true ? 'allowed' : 'denied'} for ${scope}: ${answer.reason}`;
  return { json: answer, text: wrap(text, view.width) };
}

function bodyOf({ host, reason }: DecideOptions): { readonly reason: string; readonly host?: string } {
  return { reason: reasonOf(reason), ...(host === undefined ? {} : { host: parseHostId(host) }) };
}

/** Returns the text of `--reason`. Throws a usage error if it is blank or too long. */
function reasonOf(text: string): string {
  if (text.trim() === '' || text.length > limits.authMethodReasonCharacters)
    throw usageError(`--reason must be 1 to ${limits.authMethodReasonCharacters} characters long`);
  return text;
}
