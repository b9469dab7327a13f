/** `rollcall secret owner`: the places from which new machines get the value of a secret. */
import { parseHostId, parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { ownerKinds } from '@rollcall/core/rotation';
import { type OwnerRow, type OwnersBody, routes } from '@rollcall/protocol';
import { formatFields, type View } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb } from '../../verb.ts';

interface OwnerOptions {
  readonly kind?: OwnerRow['kind'];
  readonly hosts?: string;
  readonly remove?: boolean;
}

export const owner = defineVerb<OwnerOptions>({
  usage: 'owner <secret> [place]',
  summary: 'Record where new machines get a secret from',
  details:
    'The place is a file, image or repository that contains the secret, and is called an owner of the secret. If a host reports an older version than it had before, the hub marks the host as reverted, and shows this place as the likely source. Without a place, lists the recorded owners.',
  examples: [
    'rollcall secret owner fleet-token terraform/web/user-data.yaml \\',
    "    --kind cloud-init --hosts 'web-*'",
    'rollcall secret owner fleet-token',
    'rollcall secret owner fleet-token terraform/web/user-data.yaml --remove',
  ],
  options: [
    { flags: '--kind <kind>', description: 'type of the place', choices: ownerKinds },
    { flags: '--hosts <list>', description: 'host ids or prefixes with *, separated by commas (default: all hosts)' },
    { flags: '--remove', description: 'remove this place from the recorded owners' },
  ],
  run: async (context, [secretName, place], options) => {
    const params = { name: parseSecretName(secretName) };
    const body = toBody(place, options);
    const hub = context.hub();
    const answer = await (body === undefined
      ? hub.call(routes.listOwners, { params })
      : hub.call(routes.changeOwners, { params, body }));
    return { json: answer, text: formatOwners(answer.owners, context.view) };
  },
});

/** `undefined`: the command only lists. */
function toBody(place: string | undefined, { kind, hosts, remove }: OwnerOptions): OwnersBody | undefined {
  if (place === undefined && (kind ?? hosts ?? remove) === undefined) return undefined;
  if (place === undefined || place.trim() === '' || place.length > limits.ownerPlaceCharacters) {
    const hint = 'Specify the file, image or repository that contains the value.';
    throw usageError(`the place must have 1 to ${limits.ownerPlaceCharacters} characters`, hint);
  }
  if (remove === true) {
    if ((kind ?? hosts) !== undefined) throw usageError('--remove cannot be combined with --kind or --hosts');
    return { remove: place };
  }
  if (kind === undefined) throw usageError('a new owner requires --kind', `Choose from ${ownerKinds.join(', ')}.`);
  const patterns = hosts?.split(',').map((pattern) => pattern.trim()) ?? [];
  // A prefix is valid if it can be completed to a host id.
  for (const pattern of patterns) parseHostId(pattern.replace(/\*$/, '0'));
  return { add: { kind, place, hosts: patterns } };
}

/** Not a table, because a table would truncate the place. */
function formatOwners(owners: readonly OwnerRow[], view: View): string[] {
  if (owners.length === 0) return ['No owners are declared.'];
  const fields = owners.map(
    ({ kind, place, hosts }) => [kind, `${place} (${hosts.join(', ') || 'all hosts'})`] as const,
  );
  return formatFields(fields, view, 0);
}
