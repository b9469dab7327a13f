/** `rollcall host evict`. */
import { explainLostCertificates, REPLACE_ROOT } from '@rollcall/core/internal/compromise';
import { parseHostId } from '@rollcall/core/keys';
import { formatInstant } from '@rollcall/core/wording';
import { type HostChangeAnswer, routes } from '@rollcall/protocol';
import { formatOpenAccess } from '../../output/compromise.ts';
import { type View, wrap } from '../../output/page.ts';
import { confirmChange } from '../../questions/confirm-change.ts';
import { defineVerb, type Verb, yesOption } from '../../verb.ts';
import { formatRevokedJoinTokens } from './host-join-token.ts';

export const evict: Verb = defineVerb<{ readonly yes?: boolean; readonly ban?: boolean }>({
  usage: 'evict <host>',
  summary: 'Revoke all credentials of a host',
  details:
    'The hub immediately rejects the host, and deletes its pinned key. Your programs still accept the host’s shared tokens until you rotate them. Programs that do not check a revocation list accept its certificates until they expire. The host stays in the registry, and needs a new join token to rejoin. Hosts that share its join token and have not joined yet also need a new token. For a stolen host, use `rollcall host compromised HOST` instead.',
  examples: ['rollcall host evict agent-7', 'rollcall host evict agent-7 --ban --yes'],
  options: [{ flags: '--ban', description: 'also prevent the host from rejoining' }, yesOption],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    await confirmChange(
      context,
      { hosts: [host] },
      options,
      `Evict ${host}? This immediately revokes its pin, keys and tokens.`,
    );
    context.progress(`evicting ${host} …`);
    const answer = await context
      .hub()
      .call(routes.evictHost, { params: { host }, body: options.ban === true ? { ban: true } : {} });
    const next = options.ban === true ? [] : [`To let it rejoin: rollcall host rejoin ${host}`];
    const { view } = context;
    const issued = (answer.openAccess?.issuers ?? []).flatMap(({ secret }) =>
      wrap(
        `${secret} cannot be rotated until it has another issuer: \`rollcall secret issuer ${secret} HOST\``,
        view.width,
      ),
    );
    const ifStolen =
      answer.openAccess === undefined
        ? [`If it was stolen: rollcall host compromised ${host}`]
        : formatOpenAccess(answer.openAccess, view, host);
    const left = [...ifStolen, ...issued, ...formatKnownSecrets(answer, view)];
    return { json: answer, text: [`${host} is evicted.`, ...left, ...next] };
  },
});

/** What an operator must know after a host was evicted, removed or suspended. */
export function formatKnownSecrets(answer: HostChangeAnswer, view: View): string[] {
  const { host, heldSecrets, certificatesUntil: until, lostCertificatesUntil: lostUntil } = answer;
  const others = heldSecrets.filter((name) => name !== 'master');
  const knowsMaster = heldSecrets.length > others.length;
  return [
    ...formatRevokedJoinTokens(answer, view),
    ...(until === undefined
      ? []
      : [
          'Programs that do not check a revocation list accept its certificates until:',
          `  ${formatInstant(until, view.nowMs)}`,
        ]),
    ...(lostUntil === undefined
      ? []
      : [
          ...wrap(explainLostCertificates(host, formatInstant(lostUntil, view.nowMs)), view.width).map(view.style.warn),
          ...wrap(REPLACE_ROOT, view.width),
        ]),
    ...(knowsMaster
      ? [
          ...wrap(
            `${host} knows the master key, or has keys that an eviction does not change (scheme hmac-sha256). Rotate the master key to lock it out:`,
            view.width,
          ).map(view.style.warn),
          '  rollcall rotation start master --reason leak',
        ]
      : []),
    ...adviseRotations(answer, others).flatMap((advice) => wrap(advice, view.width)),
  ];
}

function adviseRotations({ host, rotatingSecrets: busy = [] }: HostChangeAnswer, tokens: readonly string[]): string[] {
  const idle = tokens.filter((name) => !busy.includes(name));
  const start = ([name]: readonly string[]): string =>
    `\`rollcall rotation start ${name} --reason leak --deadline 24h\``;
  return [
    idle.length > 0 &&
      `The host may still know ${idle.join(', ')}. Rotate each shared token to revoke its access: ${start(idle)}`,
    busy.length > 0 &&
      `The host may know both versions of ${busy.join(', ')}. First finish the running rotation: \`rollcall rotation status ${busy[0]}\`. Then revoke its access: ${start(busy)}. If you cannot wait for that: \`rollcall host compromised ${host}\``,
  ].filter((advice) => advice !== false);
}
