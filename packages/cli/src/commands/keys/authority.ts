/**
 * `rollcall authority`: shows and replaces Rollcall's certificate authority, which is an intermediate that signs
 * certificates, and its offline CA root. The root's key never has to be on the hub, because a replacement has three
 * steps:
 * 1. `request` creates the next intermediate's key on the hub or in a KMS, and prints a signing request.
 * 2. `sign` signs the request offline, with the existing root or a new one, and prints the certificate chain.
 * 3. `rotate` gives the chain to the hub, and starts the rotation.
 */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { AUTHORITY } from '@rollcall/core/rotation';
import { formatInstant, printable } from '@rollcall/core/wording';
import { routes, shellWord } from '@rollcall/protocol';
import { readPlainText, readSecretText } from '../../input/input-file.ts';
import { loadHub } from '../../optional-package.ts';
import { createFile } from '../../output/create-file.ts';
import { formatFields } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun } from '../../verb.ts';
import { excludeOption } from '../rotation/rotation-results.ts';
import {
  autoOption,
  deadlineOption,
  reasonOption,
  type StartOptions,
  startRotation,
} from '../rotation/rotation-start.ts';

const show = defineVerb({
  usage: 'show',
  summary: 'Show the root and the intermediate, and when they expire',
  examples: ['rollcall authority show'],
  run: async ({ hub, view }) => {
    const answer = await hub().call(routes.showAuthority);
    const text = answer.versions.flatMap((version) => [
      view.style.bold(`version ${version.version}: ${version.issuing ? 'issuing' : 'trusted'}`),
      ...formatFields(
        (['root', 'intermediate'] as const).map((name) => {
          const { key, expiresAt } = version[name];
          return [name, `key ${key.slice(0, 16)}, until ${formatInstant(expiresAt, view.nowMs)}`] as const;
        }),
        view,
      ),
      ...(version.kms === undefined ? [] : [`  signs with ${printable(version.kms)}`]),
    ]);
    return { json: answer, text: text.length > 0 ? text : ['No version is trusted. See `rollcall hub status`.'] };
  },
});

const bundle = defineVerb({
  usage: 'bundle',
  summary: 'Print the trusted root certificates in PEM format',
  examples: ['rollcall authority bundle > bundle.pem'],
  run: async ({ hub }) => {
    const { bundle: pem } = await hub().call(routes.showAuthority);
    return { json: { bundle: pem }, text: linesOf(pem) };
  },
});

const request = defineVerb<{ readonly kms?: string }>({
  usage: 'request',
  summary: 'Create the next intermediate’s key and print its CSR',
  details: 'The key stays in the hub, or in the KMS. A new request replaces an unused one.',
  examples: [
    'rollcall authority request > request.pem',
    'rollcall authority request --kms vault://transit/rollcall-ca > request.pem',
  ],
  options: [{ flags: '--kms <uri>', description: 'use this key in a KMS, which then signs each certificate' }],
  run: async ({ hub }, _args, { kms }) => {
    const answer = await (kms === undefined
      ? hub().call(routes.requestAuthority)
      : hub().call(routes.requestKmsAuthority, { body: { kms } }));
    const notes = [
      ...(answer.leavesKms
        ? ['warning: the new key is stored in the hub. To keep using a KMS, repeat the command with --kms URI.']
        : []),
      `Key: ${printable(answer.key)}`,
      'Next, on the machine that has the CA root:',
      '  rollcall authority sign request.pem --root FILE > chain.pem',
      'To replace the root too:',
      '  rollcall authority sign request.pem --new-root FILE \\',
      `    --trust-domain ${printable(shellWord(answer.trustDomain))} > chain.pem`,
    ];
    return { json: answer, text: linesOf(answer.request), notes };
  },
});

interface SignOptions {
  readonly root?: string;
  readonly newRoot?: string;
  readonly trustDomain?: string;
}

const sign = defineVerb<SignOptions>({
  usage: 'sign <request>',
  summary: 'Sign a request with the offline root; needs no hub',
  examples: [
    'rollcall authority sign request.pem --root root.ca.pem > chain.pem',
    'rollcall authority sign request.pem --new-root root-2.ca.pem \\',
    '    --trust-domain rollcall.internal > chain.pem',
  ],
  options: [
    { flags: '--root <file>', description: 'key and certificate of the CA root' },
    { flags: '--new-root <file>', description: 'create a new CA root in this file, and sign with it' },
    { flags: '--trust-domain <name>', description: 'with --new-root: the trust domain of the hub' },
  ],
  run: async (context, [path = ''], options) => {
    const source = await readRootSource(context, options);
    const { signAuthority } = await loadHub(context.io);
    const { revealRoot, ...signed } = signAuthority(await readPem(context, path), source);
    const { newRoot } = options;
    if (newRoot !== undefined) await createFile(context.io, newRoot, Buffer.from(revealRoot()));
    const notes = [
      ...(newRoot === undefined ? [] : [`Wrote the new CA root to ${printable(newRoot)}. Keep two copies offline.`]),
      `Key: ${signed.key}`,
      'Use this chain only if `rollcall authority request` printed the same key.',
      `The intermediate expires at ${formatInstant(signed.expiresAt, context.view.nowMs)}.`,
      ...(signed.expiresWithRoot ? ['warning: the root expires at the same time. Replace it with --new-root.'] : []),
      'Next: rollcall authority rotate chain.pem --auto',
    ];
    return { json: signed, text: linesOf(signed.chain), notes };
  },
});

/**
 * Returns the contents of the `--root` file, or the trust domain for `--new-root`. Throws `usage` unless the options
 * select exactly one of them.
 */
async function readRootSource(context: Context, { root, newRoot, trustDomain }: SignOptions) {
  if (root === undefined && newRoot !== undefined) {
    if (trustDomain !== undefined) return { trustDomain };
    throw usageError('--new-root needs --trust-domain', 'Copy the command that `rollcall authority request` printed.');
  }
  if (root === undefined || (newRoot ?? trustDomain) !== undefined)
    throw usageError('choose one root', 'Pass either --root FILE, or --new-root FILE with --trust-domain NAME.');
  return { file: await readSecretText(context, root) };
}

const rotate = defineVerb<StartOptions>({
  usage: 'rotate <chain>',
  summary: 'Start a rotation to a signed intermediate',
  details: 'After a leak, the chain must have a new root.',
  examples: [
    'rollcall authority rotate chain.pem --auto',
    'rollcall authority rotate chain.pem --reason leak --deadline 30m',
  ],
  options: [reasonOption, excludeOption, deadlineOption, autoOption],
  run: async (context, [path = ''], options) => {
    const text = await readPem(context, path);
    // Send only the certificates, because an operator may pass a file with a private key by mistake.
    const chain = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
    if (chain.length !== 2) throw new RollcallError('authority_chain_invalid', { reason: 'not_two_certificates' });
    return startRotation(context, AUTHORITY, options, ({ secret: _secret, ...terms }) =>
      context.hub().call(routes.rotateAuthority, { body: { ...terms, chain: chain.join('\n') } }),
    );
  },
});

export const authorityNoun: Noun = {
  verbs: [show, bundle, request, sign, rotate],
};

async function readPem(context: Context, path: string): Promise<string> {
  return readPlainText(context, path, limits.authorityChainMaxBytes);
}

function linesOf(pem: string): string[] {
  return pem.trimEnd().split('\n').map(printable);
}
