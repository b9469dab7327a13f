/** What an operator must know after a host was evicted, removed or suspended. */
import { formatInstant } from '@rollcall/core/wording';
import type { HostChangeAnswer } from '@rollcall/protocol';
import { type View, wrap } from '../output/page.ts';
import { formatRevokedJoinTokens } from './host-join-token.ts';

export function formatKnownSecrets(answer: HostChangeAnswer, view: View): string[] {
  const { host, heldSecrets, certificatesUntil: until } = answer;
  const others = heldSecrets.filter((name) => name !== 'master');
  const knowsMaster = heldSecrets.length > others.length;
  return [
    ...formatRevokedJoinTokens(answer, view),
    ...(until === undefined
      ? []
      : ['Your own programs accept its certificates until they expire:', `  ${formatInstant(until, view.nowMs)}`]),
    ...(knowsMaster
      ? [
          ...wrap(
            `${host} has the master key, or keys that an eviction does not change (scheme hmac-sha256). Rotate the master key to lock it out:`,
            view.width,
          ).map(view.style.warn),
          '  rollcall rotation start master --reason leak',
        ]
      : []),
    ...(others.length === 0
      ? []
      : wrap(
          `The host may still know ${others.join(', ')}. Rotate each shared token to revoke its access: \`rollcall rotation start ${others[0]} --reason leak --deadline 24h\``,
          view.width,
        )),
  ];
}
