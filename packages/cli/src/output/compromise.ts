/**
 * Formats the output of `rollcall host compromised`: the checklist of what must be revoked or rotated after an intruder
 * took over a host. Also formats the warning about access that an intruder keeps after a mere eviction or rotation.
 */
import { countOf, formatInstant, formatSpan, printable } from '@rollcall/core/wording';
import type {
  CompromiseAnswer,
  CompromiseItem,
  CompromiseRow,
  OpenAccess,
} from '@rollcall/protocol/internal/compromises';
import { firstOf, formatNames, indented, type View, wrap } from './page.ts';
import { formatTable } from './table.ts';

const headings: readonly (readonly [CompromiseItem['state'], string])[] = [
  ['open', 'You must do this:'],
  ['waiting', 'Not rotated yet, because the intruder could get the new version:'],
  ['running', 'In progress:'],
];

/**
 * Returns the hosts that joined in the same way as the compromised host, and that an operator must still trust or
 * evict.
 */
export function listUndecided({ items }: CompromiseRow): CompromiseItem[] {
  return items.filter(({ kind, state }) => kind === 'host' && state === 'open');
}

/**
 * Formats the hub's actions, the undecided hosts and the checklist, grouped by state. With `isPlan`, describes the
 * actions as still to come.
 */
export function formatCompromise(answer: CompromiseAnswer, isPlan: boolean, view: View): string[] {
  const { host, items, changes } = answer;
  const others = items.filter(({ kind }) => kind !== 'host');
  const done = items.filter(({ state }) => state === 'done');
  const describeChange = (will: string, did: string, names: readonly string[], end = ''): string[] =>
    names.length === 0 ? [] : wrap(`${isPlan ? `This will ${will}` : did} ${formatNames(names)}${end}.`, view.width);
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [view.style.bold(title), ...lines];
  const rejoined = `${host} has joined again since the last report, so this command reports the new machine as compromised. To finish the steps of the earlier report instead, use --done, --trust or --evict.`;
  const unknown = `The hub does not know ${host}. Check the spelling. This command assumes that the host joined a pool after the backup from which the hub was restored.`;
  const subject = answer.isSpared === true ? `the earlier ${host}` : host;
  const blocks = [
    answer.isUnknown === true ? wrap(unknown, view.width).map(view.style.warn) : [],
    answer.hasRejoined === true ? wrap(rejoined, view.width).map(view.style.warn) : [],
    [
      ...describeChange('lock out', 'Locked out', changes.evicted),
      ...describeChange('revoke the pool tokens of', 'Revoked the pool tokens of', changes.revokedPoolTokens),
      ...describeChange(
        'revoke the join token of',
        'Revoked the join token of',
        changes.revokedJoinTokens,
        '. For a new one, run `rollcall host join-token --hosts PATTERN`',
      ),
      ...describeChange('rotate', 'Rotating', changes.rotated),
      ...(isPlan && others.some(({ kind, state }) => kind === 'secret' && state !== 'done')
        ? wrap(`Callers get ${formatSpan(answer.windowMs)} to switch, and are then refused (--deadline).`, view.width)
        : []),
    ],
    formatUndecided(answer, view),
    ...headings.map(([wanted, title]) =>
      section(
        title,
        others
          .filter(({ state }) => state === wanted)
          .flatMap(({ id, text, next = [] }) => [
            `  ${printable(id)}`,
            ...[text, next].flat().flatMap((line) => indented(line, view, 4)),
          ]),
      ),
    ),
    section(
      'Done:',
      firstOf(done, ({ id, text }) => indented(`${id}: ${text}`, view, 2)),
    ),
    done.length === items.length ? [`Rollcall knows of nothing else to replace for ${subject}.`] : [],
    answer.isSpared === true ? formatSpared(answer, view) : [],
  ];
  return blocks.filter((lines) => lines.length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines]));
}

/**
 * Warns that the command continues an earlier report, and does not affect the machine that has since joined under the
 * same name.
 */
function formatSpared({ host, reportedAt }: CompromiseRow, view: View): string[] {
  const text = `This continues the report of ${formatInstant(reportedAt, view.nowMs)}. It does NOT lock out the machine that has joined as ${host} since, or replace the secrets that this new machine has.`;
  return [
    ...wrap(text, view.width).map(view.style.warn),
    'If that machine is compromised too, run:',
    `  rollcall host compromised ${host} --again`,
  ];
}

/** Formats the hosts that await a decision. The list is never truncated, because `--others` applies to all of them. */
function formatUndecided(row: CompromiseRow, view: View): string[] {
  const hosts = listUndecided(row);
  if (hosts.length === 0) return [];
  const command = `  rollcall host compromised ${row.host}`;
  const since = Date.parse(row.since) === 0 ? '' : ` since ${formatInstant(row.since, view.nowMs)}`;
  return [
    ...wrap(
      `${countOf(hosts.length, 'host')} joined in the same way${since}, and may be the intruder:`,
      view.width,
    ).map(view.style.bold),
    ...formatTable(
      [{ title: 'HOST' }, { title: 'JOINED' }, { title: 'FROM' }, { title: 'STATUS' }],
      hosts.map(({ name, join }) => ({
        cells: [
          name,
          join?.at.replace(/\.\d+Z$/, 'Z') ?? '',
          printable(join?.address ?? 'unknown'),
          join?.status ?? '',
        ],
      })),
      view.width - 2,
    ).map((line) => `  ${line}`),
    ...wrap('They keep working. Compare names and addresses with your own list of machines, then decide:', view.width),
    `${command} --trust HOST… --others evict`,
    `${command} --evict HOST… --others trust`,
    `${command} --others trust   (all are yours)`,
  ];
}

/**
 * Formats the ways in which an intruder could still obtain new versions of secrets, and the command that revokes them.
 * Returns no lines without `access`. `host` is the evicted host, if there is one.
 */
export function formatOpenAccess(access: OpenAccess | undefined, view: View, host?: string): string[] {
  if (access === undefined) return [];
  const { poolTokens, jwtRules, joinTokens, issuers, stores } = access;
  const ways = [
    ...poolTokens.map((pool) => `the pool token of ${pool}, under another name`),
    ...jwtRules.map((pool) => `a platform identity that the pool ${pool} admits`),
    ...(joinTokens.length === 0 ? [] : [`the unused join token of ${formatNames(joinTokens)}`]),
    ...issuers.map((issuer) => `the login of the issuer of ${issuer.secret} on ${issuer.host}`),
    ...stores.map((store) => `the login of ${store.host} for the store ${store.uri}`),
  ];
  return [
    ...wrap(`An intruder on ${host ?? 'a host'} can still get new versions with:`, view.width).map(view.style.warn),
    ...firstOf(ways, (way) => indented(way, view, 2)),
    `If ${host ?? 'a host'} is compromised, run this to revoke that access before rotating:`,
    `  rollcall host compromised ${host ?? 'HOST'}`,
  ];
}
