/**
 * `rollcall operator`: manages operators, the people and programs that administer the hub over TCP. Each operator has a
 * role and a token, and can be limited to some pools of hosts and some secrets. A token is shown only once, when `add`
 * or `rotate-token` creates it. `sign-out` revokes dashboard sessions.
 */

import { parseSecretName } from '@rollcall/core/keys';
import { formatAge } from '@rollcall/core/wording';
import { type OperatorRole, type OperatorScope, type OperatorToken, operatorRoles, routes } from '@rollcall/protocol';
import { formatNames, type View, wrap } from '../../output/page.ts';
import { formatVerifierToReview } from '../../output/restore.ts';
import { formatTable } from '../../output/table.ts';
import { withTokenOut } from '../../output/token-out.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Noun, type Shown, yesOption } from '../../verb.ts';
import { formatRevokedJoinTokens } from '../fleet/host-join-token.ts';
import { poolName } from '../fleet/pool.ts';

const add = defineVerb<{ readonly role: OperatorRole; readonly pools?: string; readonly secrets?: string }>({
  usage: 'add <name>',
  summary: 'Add an operator and create their token',
  examples: [
    'rollcall operator add ada --role admin',
    'rollcall operator add ci --role viewer',
    'rollcall operator add web-team --role operator --pools web --secrets api',
  ],
  options: [
    {
      flags: '--role <role>',
      description:
        'viewer is read-only; control-plane can also reclaim leases and request sign-on tokens; operator manages hosts, pinned keys and rotations, and can therefore obtain every shared token unless you limit it with --pools or --secrets; admin can also manage operators, and create and delete secrets',
      choices: operatorRoles,
      required: true,
    },
    { flags: '--pools <names>', description: 'limit the operator to the hosts of these pools, separated by commas' },
    { flags: '--secrets <names>', description: 'limit the operator to these shared tokens, separated by commas' },
  ],
  run: async (context, [name], { role, pools, secrets }) => {
    const split = (names?: string) => names?.split(',').map((one) => one.trim()) ?? [];
    const limit = (pools ?? secrets) !== undefined && {
      scope: { pools: split(pools).map((pool) => poolName(pool)), secrets: split(secrets).map(parseSecretName) },
    };
    // A hub that is too old for pools would ignore the limits, and create an unrestricted operator. This request fails
    // on such a hub.
    if (limit) await context.hub().call(routes.listPools);
    const answer = await context.hub().call(routes.addOperator, { body: { name: operatorName(name), role, ...limit } });
    return {
      json: answer,
      ...showToken(`Created a token for ${answer.name} with the ${answer.role} role.`, answer, context.view),
    };
  },
});

const list = defineVerb({
  usage: 'list',
  summary: 'List operators and their roles',
  examples: ['rollcall operator list'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listOperators);
    const rows = answer.operators.map(({ name, role, scope, addedAt }) => ({
      cells: [name, role + formatScope(scope), formatAge(addedAt, context.view.nowMs)],
    }));
    const columns = [{ title: 'NAME', elastic: 20 }, { title: 'ROLE' }, { title: 'ADDED' }];
    const none = ['No operators yet. Add one to allow access over TCP:', '  rollcall operator add NAME --role admin'];
    return { json: answer, text: rows.length === 0 ? none : formatTable(columns, rows, context.view.width) };
  },
});

const remove = defineVerb<{ readonly yes?: boolean }>({
  usage: 'remove <name>',
  summary: 'Remove an operator and revoke their token',
  details:
    'Also revokes the pool tokens, unused join tokens and unused host key approvals that the operator has issued. It then lists the verifier URLs to which rotations send shared tokens, so that you can review them.',
  examples: ['rollcall operator remove ada', 'rollcall operator remove ada --yes'],
  options: [yesOption],
  run: async (context, [text], options) => {
    const name = operatorName(text);
    await context.confirm(
      `Remove operator ${name}? Their token, unused join tokens and unused key approvals stop working immediately.`,
      options,
    );
    const answer = await context.hub().call(routes.removeOperator, { params: { name } });
    const verifiers = (answer.verifiers ?? []).flatMap((verifier) => formatVerifierToReview(verifier.secret, verifier));
    const warning = context.view.style.warn(
      'Rotations send new tokens to these URLs. Remove any that you do not trust:',
    );
    return {
      json: answer,
      text: [
        `Removed operator ${name}.`,
        ...formatRevokedJoinTokens(answer, context.view),
        ...(answer.revokedPoolTokens ?? []).map(
          (pool) =>
            `Revoked the token that they created for the pool ${pool}. Create a new one: \`rollcall pool token ${pool}\``,
        ),
        ...(answer.withdrawnApprovals ?? []).map((host) => `Withdrew the unused approval of a host key for ${host}.`),
        ...(verifiers.length === 0 ? [] : [warning, ...verifiers]),
      ],
    };
  },
});

const rotateToken = defineVerb({
  usage: 'rotate-token <name>',
  summary: 'Replace an operator’s token',
  details:
    'The old token stops working immediately. Join tokens that the operator has issued stay valid. After a leak, use `rollcall operator remove`.',
  examples: ['rollcall operator rotate-token ada'],
  run: async (context, [name]) => {
    const answer = await context.hub().call(routes.rotateOperatorToken, { params: { name: operatorName(name) } });
    return {
      json: answer,
      ...showToken(`Revoked the old token of ${answer.name} and created a new one.`, answer, context.view),
    };
  },
});

const signOut = defineVerb<{ readonly all?: boolean }>({
  usage: 'sign-out [name]',
  summary: 'Revoke a user’s dashboard sessions and sign-in links',
  details: 'Use the name from `rollcall audit list --action session`.',
  examples: ['rollcall operator sign-out oidc:ada@example.org', 'rollcall operator sign-out --all'],
  options: [{ flags: '--all', description: 'sign out everyone' }],
  run: async (context, [name], { all = false }) => {
    if ((name === undefined) !== all) throw usageError('give either a name or --all');
    const answer = await context.hub().call(routes.endSessions, { body: { name: name ?? '*' } });
    return { json: answer, text: [`Sessions and sign-in links revoked: ${answer.ended}.`] };
  },
});

export const operatorNoun: Noun = {
  verbs: [withTokenOut(add), list, remove, withTokenOut(rotateToken), signOut],
};

function formatScope(scope: OperatorScope | undefined): string {
  return scope === undefined
    ? ''
    : ` for ${[...scope.pools.map((pool) => `pool:${pool}`), ...scope.secrets].join(', ') || 'nothing'}`;
}

function operatorName(text: string | undefined): string {
  if (text !== undefined && /^[a-z0-9-]{1,64}$/.test(text)) return text;
  throw usageError('an operator name must be 1 to 64 lowercase letters, digits or hyphens');
}

/**
 * Formats a new token. Only the token goes to standard output, so that it can be redirected to a file. The
 * instructions, and a warning about the operator's unused join tokens, are notes.
 */
function showToken(what: string, { name, token, unusedJoinTokens: hosts }: OperatorToken, view: View): Shown {
  const notes = [
    ...wrap(
      `${what} It cannot be shown again. Keep it in a file with mode 0600, and use it with the hub-root file:`,
      view.width,
    ),
    '  rollcall --hub https://HUB:PORT --operator-token-file FILE \\',
    '    --hub-root-file hub-root.json host list',
    ...(hosts === undefined
      ? []
      : wrap(
          `Join tokens that ${name} has issued stay valid for ${formatNames(hosts)}. If the old token leaked, revoke them: \`rollcall operator remove ${name}\``,
          view.width,
        ).map(view.style.warn)),
    '',
  ];
  return { notes, text: [token] };
}
