/** `rollcall identity`: which hosts get a certificate for a service identity. */

import { expandHostPattern, parseServiceIdentity } from '@rollcall/core/keys';
import { countOf } from '@rollcall/core/wording';
import { type IdentitiesAnswer, type IdentityBody, type IdentityRow, routes } from '@rollcall/protocol';
import { type View, wrap } from '../../output/page.ts';
import { formatTable } from '../../output/table.ts';
import { defineVerb, type Noun } from '../../verb.ts';
import { nameVerbs } from './identity-names.ts';
import { revocationsVerb, withRevocationProgress } from './identity-revocations.ts';

const list = defineVerb({
  usage: 'list',
  summary: 'List service identities and their hosts',
  details: 'A host that lost an identity stays in the list until its certificate expires.',
  examples: ['rollcall identity list'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listIdentities);
    return { json: answer, text: formatIdentities(answer.identities, context.view) };
  },
});

const assign = defineVerb({
  usage: 'assign <identity> <host...>',
  summary: 'Give hosts a certificate for a service identity',
  examples: ['rollcall identity assign /service/control-plane api-1 api-2'],
  run: async (context, args) => {
    const body = bodyOf(args);
    const answer = await context.hub().call(routes.assignIdentity, { body });
    const lines = [
      `Assigned ${body.identity} to ${countOf(answer.identities.length, 'host')}.`,
      `To use it, set \`identity: ${body.identity}\` under token_files or workload_api in the agent configuration.`,
    ];
    return { json: answer, text: lines.flatMap((line) => wrap(line, context.view.width)) };
  },
});

const unassign = defineVerb({
  usage: 'unassign <identity> <host...>',
  summary: 'Remove a service identity from hosts',
  details: 'The agents delete the key, and the hub revokes its certificates.',
  examples: ['rollcall identity unassign /service/control-plane api-2'],
  run: async (context, args) => {
    const body = bodyOf(args);
    const answer = await context.hub().call(routes.unassignIdentity, { body });
    const last = answer.identities
      .flatMap(({ expiresAt }) => expiresAt ?? [])
      .sort()
      .at(-1);
    const lines = [
      `${body.identity} is no longer assigned to ${body.hosts.length === 1 ? 'this host' : 'these hosts'}.`,
      last === undefined
        ? 'These hosts had no valid certificate for this identity.'
        : `Each agent deletes its key after the next heartbeat. Programs that do not check a revocation list still accept a copy of the key until ${last}.`,
    ];
    return { json: answer, text: lines.flatMap((line) => wrap(line, context.view.width)) };
  },
});

export const identityNoun: Noun = {
  verbs: [list, assign, withRevocationProgress(unassign, hadCertificate), revocationsVerb, ...nameVerbs],
};

function hadCertificate({ identities }: IdentitiesAnswer): boolean {
  return identities.some(({ expiresAt }) => expiresAt !== null);
}

function bodyOf([identity, ...hosts]: readonly string[]): IdentityBody {
  const { pools = [], others } = Object.groupBy(hosts, (host) => (host.startsWith('pool:') ? 'pools' : 'others'));
  const named = others === undefined ? [] : expandHostPattern(others.join(','));
  return { identity: parseServiceIdentity(identity), hosts: [...pools, ...named] };
}

function formatIdentities(rows: readonly IdentityRow[], { width, style }: View): string[] {
  if (rows.length === 0)
    return wrap('No service identities. Assign one: `rollcall identity assign /service/NAME HOST`.', width);
  return formatTable(
    [{ title: 'IDENTITY', elastic: 12 }, { title: 'HOST', elastic: 8 }, { title: 'STATUS' }, { title: 'VALID UNTIL' }],
    rows.map(({ identity, host, assigned, hostStatus, expiresAt }) => ({
      cells: [
        identity,
        host,
        assigned ? hostStatus : { text: hostStatus === 'active' ? 'unassigned' : hostStatus, paint: style.warn },
        expiresAt?.replace('.000Z', 'Z') ?? { text: 'no certificate', paint: style.warn },
      ],
    })),
    width,
  );
}
