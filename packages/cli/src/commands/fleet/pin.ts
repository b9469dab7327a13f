/**
 * `rollcall pin`: inspects and changes pins. A pin is the hub's record of a host's public key, to which the hub
 * encrypts that host's secrets. With trust on first use, the hub pins the key that a host presents without a join token
 * to vouch for it. An operator can confirm such a key afterwards, or approve a replacement, by its fingerprint.
 */
import { parseHostId } from '@rollcall/core/keys';
import { type PinChangeAnswer, routes } from '@rollcall/protocol';
import { readPages } from '../../hub/read-pages.ts';
import { timeOption } from '../../input/time-option.ts';
import { formatAccepted, formatExposure } from '../../output/first-use.ts';
import { type View, wrap } from '../../output/page.ts';
import { formatPendingPins, formatPin } from '../../output/pins.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Noun, yesOption } from '../../verb.ts';
import { rotate } from './recovery.ts';

interface FingerprintOptions {
  readonly fingerprint: string;
  readonly yes?: boolean;
}

interface FirstUseOptions {
  readonly until?: string;
  readonly exposed?: string;
}

const fingerprintOption = {
  flags: '--fingerprint <full>',
  description: 'all 64 digits, from `rollcall agent status` on the host',
  required: true,
};
const EXAMPLE_FINGERPRINT = '3f9a…(64 digits)';

const list = defineVerb({
  usage: 'list',
  summary: 'List pending key changes',
  examples: ['rollcall pin list'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listPins);
    return { json: answer, text: formatPendingPins(answer, context.view) };
  },
});

const show = defineVerb({
  usage: 'show <host>',
  summary: 'Show a host’s pinned key and pending changes',
  examples: ['rollcall pin show agent-7'],
  run: async (context, [id]) => {
    const answer = await context.hub().call(routes.showPin, { params: { host: parseHostId(id) } });
    return { json: answer, text: formatPin(answer, context.view) };
  },
});

const exposure = defineVerb({
  usage: 'exposure',
  summary: 'List hosts that are unsafe to pin on first use',
  examples: ['rollcall pin exposure'],
  run: async (context) => {
    const hub = context.hub();
    const answer = await readPages(
      (query) => hub.call(routes.exposure, { query }),
      (before, page) => ({
        ...page,
        hosts: [...before.hosts, ...page.hosts],
        eligible: [...before.eligible, ...page.eligible],
      }),
    );
    return { json: answer, text: formatExposure(answer, context.view) };
  },
});

const acceptFirstUse = defineVerb<FirstUseOptions>({
  usage: 'accept-first-use <on|off>',
  summary: 'Turn trust on first use on or off',
  details:
    'While it is on, the hub trusts and pins the key that each eligible host currently publishes, without a join token to vouch for that key.',
  examples: ['rollcall pin accept-first-use on --until 24h --exposed 3', 'rollcall pin accept-first-use off'],
  options: [
    { flags: '--until <time>', description: 'when trust on first use turns off again (required with on)' },
    { flags: '--exposed <n>', description: 'number of exposed hosts from `rollcall pin exposure` (required with on)' },
  ],
  run: async (context, [mode], options) => {
    const body = await firstUseBody(mode, options, context.hubTimeMs);
    const answer = await context.hub().call(routes.acceptFirstUse, { body });
    return { json: answer, text: formatAccepted(answer, context.view) };
  },
});

const approve = defineVerb<FingerprintOptions>({
  usage: 'approve <host>',
  summary: 'Replace a host’s pinned key',
  details: 'Read the fingerprint on the host itself, so that you cannot approve an attacker’s key.',
  examples: [`rollcall pin approve agent-7 --fingerprint ${EXAMPLE_FINGERPRINT}`],
  options: [fingerprintOption, yesOption],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    const fingerprint = parseFingerprint(options.fingerprint);
    await context.confirm(`Approve this key for ${host}? It replaces the pinned key.`, options);
    const answer = await context.hub().call(routes.approvePin, { params: { host }, body: { fingerprint } });
    return { json: answer, text: formatApproved(answer, context.view) };
  },
});

const confirm = defineVerb<FingerprintOptions>({
  usage: 'confirm <host>',
  summary: 'Confirm a key that was pinned on first use',
  examples: [`rollcall pin confirm agent-7 --fingerprint ${EXAMPLE_FINGERPRINT}`],
  options: [fingerprintOption],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    const fingerprint = parseFingerprint(options.fingerprint);
    const answer = await context.hub().call(routes.confirmPin, { params: { host }, body: { fingerprint } });
    return {
      json: answer,
      text: [`Confirmed the key of ${host}. Its trust source is now ${answer.pin?.trustSource ?? 'unknown'}.`],
    };
  },
});

const reject = defineVerb<{ readonly fingerprint?: string }>({
  usage: 'reject <host>',
  summary: 'Reject a host’s pending key changes',
  details: 'Also withdraws an approval that has not taken effect. The pinned key does not change.',
  examples: ['rollcall pin reject agent-7'],
  options: [{ flags: '--fingerprint <full>', description: 'reject only this key; see `rollcall pin list --json`' }],
  run: async (context, [id], { fingerprint }) => {
    const host = parseHostId(id);
    const body = fingerprint === undefined ? {} : { fingerprint: parseFingerprint(fingerprint) };
    const answer = await context.hub().call(routes.rejectPin, { params: { host }, body });
    return { json: answer, text: [`Rejected. The pinned key of ${host} is unchanged.`] };
  },
});

export const pinNoun: Noun = {
  verbs: [list, show, exposure, acceptFirstUse, approve, confirm, reject, rotate],
};

/**
 * Returns the text if it is 64 lowercase hex digits, and otherwise throws `usage`. The hub validates it too, but
 * checking here catches a copy-and-paste error before the confirmation prompt.
 */
function parseFingerprint(text: string): string {
  if (/^[0-9a-f]{64}$/.test(text)) return text;
  const reason = /^[0-9A-Fa-f]{64}$/.test(text)
    ? 'the fingerprint must be lowercase'
    : `the fingerprint must be 64 hex digits, but has ${[...text].length} characters`;
  throw usageError(reason, 'Copy the full fingerprint from `rollcall agent status` on the host.');
}

/** Builds the request of `pin accept-first-use`. Throws `usage` if the options do not fit `on` or `off`. */
async function firstUseBody(
  mode: string | undefined,
  { until, exposed }: FirstUseOptions,
  hubTimeMs: () => Promise<number>,
): Promise<{ on: false } | { on: true; until: string; exposed: number }> {
  if (mode === 'off') {
    if (until !== undefined || exposed !== undefined)
      throw usageError('--until and --exposed apply only to "on"', 'rollcall pin accept-first-use off');
    return { on: false };
  }
  if (mode !== 'on')
    throw usageError('the argument must be "on" or "off"', 'rollcall pin accept-first-use on --until 24h --exposed N');
  if (until === undefined || exposed === undefined)
    throw usageError('"on" requires --until TIME and --exposed N', 'Get N from `rollcall pin exposure`.');
  if (!/^\d{1,9}$/.test(exposed))
    throw usageError('--exposed must be an integer', 'Get the number from `rollcall pin exposure`.');
  return { on: true, until: await timeOption('--until', until, hubTimeMs), exposed: Number(exposed) };
}

function formatApproved(answer: PinChangeAnswer, view: View): string[] {
  return answer.effect === 'pinned'
    ? [
        `Pinned the new key of ${answer.host} (incarnation ${answer.incarnation}).`,
        'For at most a day, its old token still works, but only to fetch the new token.',
      ]
    : wrap(
        `Approved the key for ${answer.host}. It replaces the pinned key as soon as the host publishes it.`,
        view.width,
      );
}
