/**
 * `rollcall host`: the commands that add, inspect, suspend and remove hosts in the hub's registry, and the list of all
 * `host` subcommands.
 *
 * A host's agent registers once with a join token, and the hub then pins (records) the host's public key. A host
 * without an agent authenticates with a host token instead. Commands print a new token on standard output and their
 * explanations on standard error, so that the token can be redirected to a file.
 */

import { parseHostId } from '@rollcall/core/keys';
import { type AddHostAnswer, type AddHostBody, type HostChangeAnswer, routes } from '@rollcall/protocol';
import { readPages } from '../../hub/read-pages.ts';
import { formatHost, formatHosts } from '../../output/hosts.ts';
import { type VerboseOptions, verboseOption } from '../../output/internals.ts';
import { type View, wrap } from '../../output/page.ts';
import { withTokenOut } from '../../output/token-out.ts';
import { confirmChange, type YesOptions } from '../../questions/confirm-change.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Noun, type Shown, type Verb, yesOption } from '../../verb.ts';
import { withRevocationProgress } from '../keys/identity-revocations.ts';
import { ceiling } from './host-ceiling.ts';
import { compromised } from './host-compromised.ts';
import { evict, formatKnownSecrets } from './host-evict.ts';
import { importHosts } from './host-import.ts';
import { formatRevokedJoinTokens, joinToken, showJoinToken, ttlOf, ttlOption } from './host-join-token.ts';
import { poolName } from './pool.ts';
import { recover } from './recovery.ts';

interface AddOptions {
  readonly address?: string;
  readonly existing?: boolean;
  readonly token?: boolean;
  readonly ttl?: string;
  readonly tokenOut?: string;
}

const add = defineVerb<AddOptions>({
  usage: 'add <name>',
  summary: 'Register a host and create its join token',
  examples: [
    'rollcall host add agent-7 --token-out agent-7.token',
    'rollcall host add agent-8 --address 10.0.0.8:7447',
    'rollcall host add agent-9 --existing       (already has the master key)',
    'rollcall host add printer-1 --token        (without an agent)',
  ],
  options: [
    {
      flags: '--address <host:port>',
      description: 'address at which the host accepts connections (default: outbound-only)',
    },
    { flags: '--existing', description: 'the host already derives its keys from the master key' },
    { flags: '--token', description: 'create a host token, for a host without an agent' },
    ttlOption,
  ],
  run: async (context, [id], { address, existing, token, ttl, tokenOut }) => {
    const host = parseHostId(id);
    if (existing === true && (ttl !== undefined || tokenOut !== undefined))
      throw usageError('--existing creates no token', 'Remove --ttl and --token-out.');
    if (token === true && ttl !== undefined) throw usageError('a host token does not expire', 'Remove --ttl.');
    const body: AddHostBody = {
      host,
      ...(address === undefined ? {} : { address }),
      ...(existing === true ? { existing } : {}),
      ...(token === true ? { token } : {}),
      ...ttlOf(ttl),
    };
    const answer = await context.hub().call(routes.addHost, { body });
    return { json: answer, ...showAdded(answer, body, context.view) };
  },
});

const rejoin = defineVerb<YesOptions & { readonly ttl?: string }>({
  usage: 'rejoin <host>',
  summary: 'Create a new join token for a host',
  details:
    'Joining with the token replaces the host’s pinned key and credentials. The host’s previous join token stops working, including for other hosts that share that token.',
  examples: ['rollcall host rejoin agent-7'],
  options: [ttlOption, yesOption],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    const body = ttlOf(options.ttl);
    await confirmChange(context, { rejoin: host }, options);
    const answer = await context.hub().call(routes.rejoinHost, { params: { host }, body });
    const { notes = [], text } = showSingleJoinToken(answer, context.view, 'rollcall agent join FILE --rejoin');
    return { json: answer, text, notes: [...formatRevokedJoinTokens(answer, context.view), ...notes] };
  },
});

const list = defineVerb<VerboseOptions & { readonly pool?: string }>({
  usage: 'list',
  summary: 'List all hosts',
  examples: ['rollcall host list', "rollcall host list --json | jq -r '.hosts[] | select(.fresh | not) | .id'"],
  options: [{ flags: '--pool <name>', description: 'only the hosts of this pool' }, verboseOption],
  run: async (context, _args, { pool, verbose }) => {
    const hub = context.hub();
    const filter = pool === undefined ? {} : { pool: poolName(pool) };
    const answer = await readPages(
      (query) => hub.call(routes.listHosts, { query: { ...query, ...filter } }),
      (before, page) => ({ ...page, hosts: [...before.hosts, ...page.hosts] }),
    );
    if (pool !== undefined && answer.hosts.length === 0) return { json: answer, text: ['The pool has no hosts.'] };
    return { json: answer, text: formatHosts(answer.hosts, context.view, verbose) };
  },
});

const show = defineVerb<VerboseOptions>({
  usage: 'show <host>',
  summary: 'Show the details of a host',
  examples: ['rollcall host show agent-7'],
  options: [verboseOption],
  run: async (context, [id], { verbose }) => {
    const answer = await context.hub().call(routes.showHost, { params: { host: parseHostId(id) } });
    return { json: answer, text: formatHost(answer, context.view, verbose) };
  },
});

const remove = defineVerb<YesOptions>({
  usage: 'remove <host>',
  summary: 'Remove a host and its keys from the registry',
  examples: ['rollcall host remove agent-7', 'rollcall host remove agent-7 --yes'],
  options: [yesOption],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    await confirmChange(
      context,
      { hosts: [host] },
      options,
      `Remove ${host} from the registry? This deletes its pin and keys.`,
    );
    const answer = await context.hub().call(routes.removeHost, { params: { host } });
    return {
      json: answer,
      text: [`${host} was removed from the registry.`, ...formatKnownSecrets(answer, context.view)],
    };
  },
});

const suspend = defineVerb<YesOptions>({
  usage: 'suspend <host>',
  summary: 'Reject a host’s requests until it is resumed',
  details:
    'The host keeps its pinned key and stays in the registry. Its join token stops working, including for other hosts that share that token.',
  examples: ['rollcall host suspend agent-7'],
  options: [yesOption],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    await confirmChange(context, { hosts: [host] }, options);
    const answer = await context.hub().call(routes.suspendHost, { params: { host } });
    return {
      json: answer,
      text: [
        `${host} is suspended. The hub rejects its requests.`,
        ...formatKnownSecrets(answer, context.view),
        `To undo: rollcall host resume ${host}`,
      ],
    };
  },
});

const resume = defineVerb({
  usage: 'resume <host>',
  summary: 'Resume a suspended host',
  examples: ['rollcall host resume agent-7'],
  run: async (context, [id]) => {
    const host = parseHostId(id);
    const answer = await context.hub().call(routes.resumeHost, { params: { host } });
    return { json: answer, text: [`${host} is active again.`] };
  },
});

const unban = defineVerb({
  usage: 'unban <host>',
  summary: 'Allow a banned host to rejoin',
  details: 'The host stays evicted until it rejoins.',
  examples: ['rollcall host unban agent-7'],
  run: async (context, [id]) => {
    const host = parseHostId(id);
    const answer = await context.hub().call(routes.unbanHost, { params: { host } });
    return { json: answer, text: [`${host} is no longer banned. To let it rejoin:`, `  rollcall host rejoin ${host}`] };
  },
});

const token = defineVerb({
  usage: 'token <host>',
  summary: 'Create a new host token',
  details: 'The old token works until the new one is first used.',
  examples: ['rollcall host token printer-1'],
  run: async (context, [id]) => {
    const host = parseHostId(id);
    const answer = await context.hub().call(routes.issueHostToken, { params: { host } });
    const { notes = [], text } = showHostToken(host, answer.token, context.view);
    const before = wrap(
      `The old token works until the new one is first used. To revoke it now, run \`rollcall host drop-token ${host} ID\`.`,
      context.view.width,
    );
    return { json: answer, text, notes: [...before, ...notes] };
  },
});

const dropToken = defineVerb<YesOptions>({
  usage: 'drop-token <host> <id>',
  summary: 'Revoke a host token',
  details: '`rollcall host show` lists the token ids.',
  examples: ['rollcall host drop-token printer-1 5f0c2a91', 'rollcall host drop-token printer-1 5f0c2a91 --yes'],
  options: [yesOption],
  run: async (context, [id, tokenId = ''], options) => {
    const host = parseHostId(id);
    if (!/^[0-9a-f]{8}$/.test(tokenId)) throw usageError('the token id must be 8 lowercase hex digits');
    await context.confirm(`Revoke token ${tokenId} of ${host}? It stops working immediately.`, options);
    const answer = await context.hub().call(routes.revokeHostToken, { params: { host, id: tokenId } });
    return { json: answer, text: [`Revoked token ${tokenId} of ${host}.`] };
  },
});

const reclaim: Verb = defineVerb({
  usage: 'reclaim <host>',
  summary: 'Reclaim a host’s expired lease, so that its work can move',
  details:
    'A lease is a host’s right to run work for your control plane. This command permanently revokes the lease by increasing the host’s fencing number, and fails if the lease has not expired yet. The host keeps its credentials, and receives a lease with the new number when it reconnects.',
  examples: ['rollcall host reclaim agent-7'],
  run: async (context, [id]) => {
    const answer = await context.hub().call(routes.reclaimHost, { params: { host: parseHostId(id) } });
    const text = `Reclaimed the lease of ${answer.host}. You can move work that it accepted with a fencing number below ${answer.fencingNumber}.`;
    return { json: answer, text: wrap(text, context.view.width) };
  },
});

export const hostNoun: Noun = {
  verbs: [
    withTokenOut(add),
    withTokenOut(joinToken),
    importHosts,
    list,
    show,
    ceiling,
    withTokenOut(rejoin),
    withTokenOut(token),
    dropToken,
    recover,
    reclaim,
    withRevocationProgress(suspend, hadCertificate),
    resume,
    withRevocationProgress(evict, hadCertificate),
    compromised,
    unban,
    withRevocationProgress(remove, hadCertificate),
  ],
};

/** Whether the locked-out host had certificates, in which case the command reports on their revocation. */
function hadCertificate({ certificatesUntil }: HostChangeAnswer): boolean {
  return certificatesUntil !== undefined;
}

/** Returns the output of `host add`: a join token, a host token, or the instructions for an existing host. */
function showAdded(answer: AddHostAnswer, { token: isHostToken }: AddHostBody, view: View): Shown {
  const { host, token } = answer;
  if (token === undefined) return { text: formatExisting(answer, view) };
  return isHostToken === true ? showHostToken(host, token, view) : showSingleJoinToken(answer, view);
}

function showHostToken(host: string, token: string, view: View): Shown {
  const notes = [
    ...wrap(`Created a host token for ${host}. It cannot be shown again. Send it with each request:`, view.width),
    '  Authorization: Bearer TOKEN',
    '',
  ];
  return { notes, text: [token] };
}

function showSingleJoinToken(answer: AddHostAnswer, view: View, command?: string): Shown {
  return showJoinToken(answer, `${answer.host} can join once with this token.`, view, [], command);
}

/** Explains how to start the agent on a host that was added with `--existing`, which needs no token. */
function formatExisting(answer: AddHostAnswer, view: View): string[] {
  return [
    `Added ${view.style.bold(answer.host)} as an active host (incarnation ${answer.incarnation}, no pinned key).`,
    ...wrap(
      'The host authenticates with keys derived from the master key. Copy the hub-root file from `rollcall hub status` to the host, then start the agent there:',
      view.width,
    ),
    '  rollcall agent start --state /var/lib/rollcall-agent --hub https://HUB:7443 \\',
    `    --host ${answer.host} --incarnation ${answer.incarnation} \\`,
    '    --hub-root-file /etc/rollcall/hub-root.json \\',
    '    --master-file /etc/rollcall/master',
    ...wrap(
      'The host receives no secrets until its key is pinned. Use `rollcall host rejoin`, or see `rollcall pin exposure` to pin it on first use.',
      view.width,
    ),
  ];
}
