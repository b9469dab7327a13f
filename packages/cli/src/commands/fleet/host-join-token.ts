/** `rollcall host join-token`: creates one join token for many hosts. */
import { countOf, formatInstant } from '@rollcall/core/wording';
import { type JoinTokenAnswer, routes } from '@rollcall/protocol';
import { durationOption } from '../../input/time-option.ts';
import { formatNames, type View, wrap } from '../../output/page.ts';
import { defineVerb, type Shown } from '../../verb.ts';

export const ttlOption = {
  flags: '--ttl <duration>',
  description: 'token lifetime, up to 7d (default: 1h)',
};

export const joinToken = defineVerb<{ readonly hosts: string; readonly ttl?: string }>({
  usage: 'join-token',
  summary: 'Create one join token for many hosts',
  details: 'Each host can use the token once.',
  examples: [
    "rollcall host join-token --hosts 'web-[1-40]' --ttl 1h",
    "rollcall host join-token --hosts 'db-[01-12],cache-1'",
  ],
  options: [
    {
      flags: '--hosts <pattern>',
      description: 'host ids and ranges; unknown hosts are added to the registry',
      required: true,
    },
    ttlOption,
  ],
  run: async (context, _args, { hosts, ttl }) => {
    const answer = await context.hub().call(routes.issueJoinToken, { body: { hosts, ...ttlOf(ttl) } });
    return { json: answer, ...showSharedJoinToken(answer, context.view) };
  },
});

export function ttlOf(text: string | undefined): { tokenLifetimeMs?: number } {
  return text === undefined ? {} : { tokenLifetimeMs: durationOption('--ttl', text) };
}

function showSharedJoinToken({ invited, joined, ...issued }: JoinTokenAnswer, view: View): Shown {
  const skipped = `Skipped because they already joined: ${formatNames(joined)}.`;
  return showJoinToken(issued, `${countOf(invited, 'host')} can each join once with this token.`, view, [
    ...(joined.length === 0 ? [] : [skipped]),
    'The agent uses the hostname as its host id. To override it, add --host ID.',
  ]);
}

/** `who`: a sentence about who can join. */
export function showJoinToken(
  { token = '', expiresAt = null }: { readonly token?: string; readonly expiresAt?: string | null },
  who: string,
  view: View,
  more: readonly string[] = [],
  command = 'rollcall agent join FILE',
): Shown {
  const notes = [
    ...wrap(`${who} It cannot be shown again, and expires at ${formatInstant(expiresAt, view.nowMs)}.`, view.width),
    'Copy the token to a file on the host, and run this command there:',
    `  ${command}`,
    ...more.flatMap((line) => wrap(line, view.width)),
    '',
  ];
  return { notes, text: [token] };
}

export function formatRevokedJoinTokens(
  { revokedJoinTokens: hosts }: { readonly revokedJoinTokens?: readonly string[] },
  view: View,
): string[] {
  if (hosts === undefined) return [];
  return [
    ...wrap(`This also revoked the unused join token of ${formatNames(hosts)}. Create a new one:`, view.width).map(
      view.style.warn,
    ),
    '  rollcall host join-token --hosts PATTERN   (hosts that never joined)',
    '  rollcall host rejoin HOST                  (other hosts)',
  ];
}
