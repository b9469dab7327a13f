/** What a restore may have lost, and what hosts have shown of it. */
import { countOf } from '@rollcall/core/wording';
import type { RestoreAnswer } from '@rollcall/protocol';
import { type View, wrap } from './page.ts';

const neverRecorded: readonly string[] = [
  'Secrets: deleted secrets exist again, and new secrets are missing (`rollcall secret list`).',
  'Stores and issuers: retired ones exist again, and a change of issuer is undone (`rollcall status`).',
  'Pools: new pools, pool tokens and rules are missing (`rollcall pool list`).',
  'Hosts: new hosts outside of pools need a join token, and a ban is lost unless a host reports it (`rollcall host list`).',
];

const onlyRecorded: readonly string[] = [
  'Disabled versions, revoked host tokens and removed assignments are valid again.',
  'Evicted or suspended hosts, and revoked operator or pool tokens, have access again until a host reports that change.',
];

export function formatLoss({ problem, period, shown }: RestoreAnswer, { width }: Pick<View, 'width'>): string[] {
  if (shown === undefined) return [];
  const list = (title: string, items: readonly string[]): string[] => [
    ...wrap(title, width),
    ...items.flatMap((item) => wrap(item, width - 4).map((line, at) => `${at === 0 ? '  - ' : '    '}${line}`)),
    '',
  ];
  const lost =
    period === undefined
      ? 'If this database is an older copy, it lacks all later changes.'
      : `The database lacks all changes between the ${period.source} of ${period.from} and the restore at ${period.until}.`;
  const isUnrecorded = problem === 'missing' || problem === 'unreadable';
  const news = describeShown(shown);
  const reported = `Hosts that have reported so far: ${shown.reported} of ${shown.hosts}.`;
  const more =
    shown.reported < shown.hosts ? ' The hub also learns from hosts that reconnect after you accept the restore.' : '';
  return [
    ...list(`${lost} Check the following, and repeat each change that is missing:`, [
      ...neverRecorded,
      ...(isUnrecorded ? onlyRecorded : []),
    ]),
    ...list(
      `${reported}${more} ${news.length > 0 ? 'Hosts have reported these later changes:' : 'No host has reported a later change.'}`,
      news,
    ),
  ];
}

function describeShown({
  lockouts,
  credentials,
  certificates,
  authorities,
  ahead,
}: NonNullable<RestoreAnswer['shown']>): string[] {
  const items = [...Map.groupBy(lockouts, ({ state }) => state)].map(([state, rows]) => {
    const hosts = rows.map(({ host }) => host).join(', ');
    return state === 'returned'
      ? `Later added again: ${hosts}. The hub revokes their earlier credentials.`
      : `Later ${state}: ${hosts}. The hub applies that change again.`;
  });
  if (credentials.length > 0)
    items.push(
      `A token or JWT rule was revoked for: ${credentials.join(', ')}. It stays revoked, so create its replacement again.`,
    );
  if (certificates > 0) items.push(`${countOf(certificates, 'revoked certificate')}, which services keep refusing.`);
  if (authorities > 0)
    items.push(
      'A newer certificate authority, whose key is lost. Hosts go back to the restored authority. If the restored authority had leaked, replace its root now.',
    );
  for (const secret of ahead)
    items.push(
      `Newer versions of ${secret}. New hosts do not receive this secret until you accept the restore and run \`rollcall secret adopt ${secret}\`.`,
    );
  return items;
}
