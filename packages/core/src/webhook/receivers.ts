/** Parses `webhook_url_file`, which has one receiver on each line: `[OWNER:] [FORMAT] URL`. */
import { isLoopbackName } from '../sign-in/origin.ts';

const formats = ['standard', 'slack', 'teams', 'google-chat', 'mattermost', 'discord'] as const;
export type WebhookFormat = (typeof formats)[number];

export interface Receiver {
  /** `undefined` for the default receiver. */
  readonly owner: string | undefined;
  readonly format: WebhookFormat;
  /** A secret. */
  readonly url: string;
  /** The format is `standard` only because the line names none. */
  readonly isAssumed: boolean;
}

export interface ReceiverList {
  readonly receivers: readonly Receiver[];
  /** They never repeat the file's text. A faulty line does not affect the other receivers. */
  readonly problems: readonly string[];
}

export const NAME_A_FORMAT: string = `Write one of these formats before the URL: ${formats.join(', ')}.`;
export const NEEDS_SECRET = 'Set webhook_secret_file, or write the format of a chat tool before the URL.';
const OWNER_CHARACTERS = 200;

/** Slack's workflow triggers and Discord's `/slack` URLs take other bodies, so the path counts too. */
const certainUrls: readonly (readonly [WebhookFormat, RegExp])[] = [
  ['slack', /^hooks\.slack\.com\/services\//],
  ['google-chat', /^chat\.googleapis\.com\/v1\/spaces\//],
  ['discord', /^(?:\w+\.)?discord(?:app)?\.com\/api\/(?:v\d+\/)?webhooks\/\d+\/[\w-]+\/?$/],
];
/** A team's own flow or program, which reads the standard body, can have such a URL too. */
const likelyUrls: typeof certainUrls = [
  ['teams', /^[^/]+\.(?:logic\.azure|api\.powerplatform)\.com\//],
  ['mattermost', /\/hooks\/[a-z0-9]{26}$/],
];

export function parseReceivers(text: string, canSign: boolean): ReceiverList {
  // An owner may be named after a channel, such as `#payments`.
  const lines = [...text.split('\n').entries()].filter(([, line]) => !/^(?:$|#+(?:\s|$|https?:))/.test(line.trim()));
  const receivers = new Map<string | undefined, Receiver>();
  const problems: string[] = [];
  for (const [index, line] of lines) {
    const found = parseLine(line.trim(), canSign, lines.length === 1);
    if (typeof found === 'string') problems.push(`Line ${index + 1}: ${found}`);
    else if (!receivers.has(found.owner)) receivers.set(found.owner, found);
    else problems.push(`Line ${index + 1}: Keep one line for each owner, and one without an owner.`);
  }
  if (!receivers.has(undefined))
    problems.push('Add a URL without an owner, for events that are not sent to any owner.');
  return { receivers: [...receivers.values()], problems };
}

/** The owner's own receiver, or else the default one. */
export function receiverOf(receivers: readonly Receiver[], owner: string | undefined): Receiver | undefined {
  const name = owner?.trim().normalize();
  return receivers.find((one) => one.owner === name) ?? receivers.find((one) => one.owner === undefined);
}

export function likelyFormatOf(url: string): WebhookFormat | undefined {
  return recognize(likelyUrls, new URL(url));
}

/** Returns the problem of a faulty line. */
function parseLine(line: string, canSign: boolean, isOnlyLine: boolean): Receiver | string {
  const [, label, rest = line] = /^(.+):\s(.+)$/.exec(line) ?? [];
  const owner = label?.trim().normalize();
  const [address = '', word, ...extra] = rest.trim().split(/\s+/).reverse();
  // Owners appear in logs, so a misplaced URL must not become one.
  if (extra.length > 0 || (owner !== undefined && (owner.includes('://') || owner.length > OWNER_CHARACTERS)))
    return 'Write `URL` or `OWNER: URL`, with an optional format before the URL.';
  const url = URL.parse(address);
  const isSafe = url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopbackName(url.hostname));
  if (url === null || !isSafe || url.username !== '' || url.password !== '')
    return 'End the line with an https:// URL without a user name. Only loopback may use http://.';
  const named = formats.find((one) => one === word?.toLowerCase());
  if (word !== undefined && named === undefined)
    return `${NAME_A_FORMAT} An owner must be followed by a colon and a space.`;

  const likely = recognize(likelyUrls, url);
  const known = named ?? recognize(certainUrls, url) ?? (canSign ? undefined : likely);
  // One URL with a secret is a setup of 0.3.0, which must keep its body.
  if (known === undefined && likely !== undefined && !isOnlyLine)
    return `Write the format name, ${likely} or standard, before the URL.`;
  const format = known ?? 'standard';
  if (format === 'standard' && !canSign) return NEEDS_SECRET;
  // Otherwise Discord also reports success for a message that it has not saved.
  if (format === 'discord') url.searchParams.set('wait', 'true');
  return { owner, format, url: url.href, isAssumed: known === undefined };
}

function recognize(table: typeof certainUrls, { hostname, pathname }: URL): WebhookFormat | undefined {
  return table.find(([, pattern]) => pattern.test(`${hostname}${pathname}`))?.[0];
}
