/**
 * `rollcall hub-key`: rotates the key with which the hub signs its messages, together with its TLS key. Hosts trust a
 * signing key only if the hub root, an offline key, has certified it. A rotation therefore has three steps:
 * 1. `request` creates the pending keys, and the hub announces them to the hosts.
 * 2. `sign` certifies the pending signing key with the hub root, offline.
 * 3. `rotate` gives that signature to the hub, which switches to the new keys.
 */

import { decodeBase64url, decodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { certifyHubKey, HubRoot } from '@rollcall/core/seal';
import { countOf } from '@rollcall/core/wording';
import { type HubKeysAnswer, routes } from '@rollcall/protocol';
import { readSecretText } from '../../input/input-file.ts';
import { formatFields, type View, wrap } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun } from '../../verb.ts';

const KEY_BYTES = 32;
const LISTED_HOSTS = 20;

export const rootKeyOption = {
  flags: '--root-key-file <file>',
  description: 'the hub root key; - for standard input',
  required: true,
};

const show = defineVerb({
  usage: 'show',
  summary: 'Show the current and pending keys',
  examples: ['rollcall hub-key show'],
  run: async (context) => {
    const answer = await context.hub().call(routes.showHubKeys);
    return { json: answer, text: formatKeys(answer, context.view) };
  },
});

const request = defineVerb({
  usage: 'request',
  summary: 'Create the next keys and announce them to the hosts',
  details: 'Replaces any pending keys. The private keys never leave the hub.',
  examples: ['rollcall hub-key request'],
  run: async (context) => {
    const answer = await context.hub().call(routes.createHubKeys);
    return { json: answer, text: formatKeys(answer, context.view) };
  },
});

const sign = defineVerb<{ readonly rootKeyFile: string; readonly serial?: string }>({
  usage: 'sign <public-key>',
  summary: 'Sign a pending key with the hub root',
  details: 'Needs no hub and no network. Run it on the machine that has the root key.',
  examples: ['rollcall hub-key sign PUBLIC_KEY --root-key-file /mnt/offline/root-key'],
  options: [
    rootKeyOption,
    {
      flags: '--serial <n>',
      description: 'serial number of the key, which must exceed all earlier ones (default: the Unix time)',
    },
  ],
  run: async (context, [hex = ''], options) => {
    // The default serial is the time, because a counter would repeat a serial after the hub's database was restored.
    const { rootKeyFile: file, serial = String(Math.floor(context.io.clock.now() / 1_000)) } = options;
    if (!/^[1-9]\d{0,14}$/.test(serial)) throw usageError('--serial must be a positive integer');
    const publicKey = decodeHex(hex);
    if (publicKey?.length !== KEY_BYTES)
      throw usageError('invalid public key', 'Copy the command that `rollcall hub-key show` prints.');
    const root = await readHubRootKey(context, file);
    const signature = `${serial}.${certifyHubKey(root, publicKey, Number(serial)).rootSig}`;
    return {
      json: { signature },
      notes: ['Pass this signature to `rollcall hub-key rotate`. It is not secret.'],
      text: [signature],
    };
  },
});

const rotate = defineVerb<{ readonly now?: boolean }>({
  usage: 'rotate <signature>',
  summary: 'Switch to the pending keys',
  details: 'Deletes the old keys. Exits 3 while an online host does not know the new TLS key.',
  examples: ['rollcall hub-key rotate SIGNATURE'],
  options: [
    { flags: '--now', description: 'do not wait for hosts to confirm the new TLS key; use after a leak or a restore' },
  ],
  run: async (context, [signature = ''], { now = false }) => {
    const [, serial, rootSig] = /^([1-9]\d{0,14})\.([\w-]{86})$/.exec(signature) ?? [];
    if (rootSig === undefined) throw usageError('invalid signature', 'Pass the output of `rollcall hub-key sign`.');
    const answer = await context.hub().call(routes.activateHubKeys, { body: { serial: Number(serial), rootSig, now } });
    const next =
      'Take a new backup, because hosts reject the keys in older ones. Give remote operators the new hub-root file: `rollcall hub status` prints it.';
    return { json: answer, text: [...formatKeys(answer, context.view), '', ...wrap(next, context.view.width)] };
  },
});

export const hubKeyNoun: Noun = {
  verbs: [show, request, sign, rotate],
};

/**
 * Reads the private hub root key from a file, or from standard input for `-`. Throws `malformed_file` if the content is
 * not such a key.
 */
export async function readHubRootKey(context: Context, file: string): Promise<HubRoot> {
  const seed = decodeBase64url((await readSecretText(context, file)).trim());
  if (seed?.length !== KEY_BYTES)
    throw new RollcallError('malformed_file', {
      file,
      hint: 'Use the hub root key that `rollcall hub init` wrote, not the CA root.',
    });
  return new HubRoot(seed);
}

function formatKeys({ current, pending, blockers }: HubKeysAnswer, view: View): string[] {
  const fields = (keys: NonNullable<typeof pending>) =>
    formatFields(
      [
        ['hub key', keys.public],
        ['TLS key', keys.spki],
      ],
      view,
    );
  const lines = [view.style.bold(`Current keys, serial ${current.serial}`), ...fields(current)];
  if (pending === null) return lines;
  const names = `${blockers.slice(0, LISTED_HOSTS).join(', ')}${blockers.length > LISTED_HOSTS ? ', …' : ''}`;
  const progress =
    blockers.length === 0
      ? 'All online hosts know the new TLS key.'
      : `Waiting for ${countOf(blockers.length, 'host')} to confirm the new TLS key: ${names}`;
  return [
    ...lines,
    view.style.bold('Pending keys'),
    ...fields(pending),
    '',
    ...wrap(progress, view.width),
    '',
    'Next, on the machine that has the hub root key:',
    '  rollcall hub-key sign --root-key-file FILE \\',
    `    ${pending.public}`,
  ];
}
