/**
 * `rollcall secret enable`, `disable`, `destroy` and `delete`. A rotation disables the old version of a secret: the
 * version is rejected, but the hub still stores it. `enable` accepts such a version again for a limited time, `disable`
 * ends that period early, and `destroy` deletes the version. `delete` removes a whole secret, for example after a
 * mistaken import.
 */

import { parseSecretName } from '@rollcall/core/keys';
import { formatInstant, printable } from '@rollcall/core/wording';
import { routes, type SecretRow } from '@rollcall/protocol';
import { durationOption } from '../../input/time-option.ts';
import { formatIssuerChange, formatWaitingVersion } from '../../output/issuer-change.ts';
import { wrap } from '../../output/page.ts';
import { formatSendersOf } from '../../output/secrets.ts';
import { confirmChange, confirmRisk, warn, type YesOptions } from '../../questions/confirm-change.ts';
import { wholeNumber } from '../../usage-error.ts';
import { defineVerb, type VerbOptions, yesOption } from '../../verb.ts';
import { withRotationHints } from '../rotation/rotation-results.ts';

interface VersionOptions {
  readonly version: string;
}

const versionOption: VerbOptions = {
  flags: '--version <number>',
  description: 'version number from `rollcall secret versions`',
  required: true,
};

export const enable = defineVerb<VersionOptions & YesOptions & { readonly for: string }>({
  usage: 'enable <secret>',
  summary: 'Temporarily accept a disabled version again',
  details:
    'A database login has only one password. So if programs currently use the login that this version belongs to, Rollcall first moves them to the second login, which lasts a full quiet window. If the hub was restored from a backup and cannot rule out that the version leaked, the command warns you, and on a terminal asks for confirmation.',
  examples: ['rollcall secret enable fleet-token --version 1 --for 24h'],
  options: [
    versionOption,
    { flags: '--for <duration>', description: 'how long to accept the version, up to 30d', required: true },
    yesOption,
  ],
  run: async (context, [name], options) => {
    const secret = parseSecretName(name);
    const body = { version: readVersion(options), forMs: durationOption('--for', options.for) };
    const shown = await context.hub().call(routes.showSecret, { params: { name: secret } });
    if (findVersion(shown, body.version)?.mayHaveLeaked === true) {
      const risk = `version ${body.version} of ${secret} may have leaked. The hub was restored from a backup, and has no record of why hosts moved to a newer version. If the reason was a leak, enabling this version gives the attacker access again.`;
      await confirmRisk(context, risk, options);
    }
    const answer = await withRotationHints(secret, () =>
      context.hub().call(routes.enableVersion, { params: { name: secret }, body }),
    );
    const until = findVersion(answer, body.version)?.verifyUntil ?? null;
    if (shown.use === 'encrypts')
      warn(
        context,
        `programs lose version ${body.version} when the --for period expires, and the --verify command does not run first. Re-encrypt all data that needs this version before then.`,
      );
    return {
      json: answer,
      text: [
        ...(formatWaitingVersion(answer, context.view) ?? [
          `The hub accepts version ${body.version} until ${formatInstant(until, context.view.nowMs)}.`,
          ...(formatIssuerChange(answer, 'enable', body.version) ?? ['Hosts accept it after their next heartbeat.']),
        ]),
        `To disable it sooner: rollcall secret disable ${secret} --version ${body.version}`,
      ],
    };
  },
});

export const disable = defineVerb<VersionOptions & YesOptions>({
  usage: 'disable <secret>',
  summary: 'Disable a temporarily enabled version',
  details:
    'Asks for confirmation if token files are outdated, or if a service has reported callers that last sent this version.',
  examples: ['rollcall secret disable fleet-token --version 1'],
  options: [versionOption, yesOption],
  run: async (context, [name], options) => {
    const secret = parseSecretName(name);
    const body = { version: readVersion(options) };
    const shown = await context.hub().call(routes.showSecret, { params: { name: secret } });
    const isEnabled = findVersion(shown, body.version)?.state === 'enabled';
    const senders = isEnabled ? formatSendersOf(shown, body.version, context.view) : [];
    if (senders.length > 0) {
      context.progress(`Version ${body.version} of ${secret} may still be in use. Its callers will be rejected.`);
      for (const line of senders) context.progress(line);
    }
    const question = senders.length > 0 ? `Disable version ${body.version} of ${secret}?` : undefined;
    if (isEnabled) await confirmChange(context, { endVersion: { secret, ...body } }, options, question);
    const answer = await context.hub().call(routes.disableVersion, { params: { name: secret }, body });
    const next = `To see which hosts may still accept it: rollcall secret show ${secret}`;
    return {
      json: answer,
      text: [
        ...(formatIssuerChange(answer, 'disable', body.version) ?? [
          `Version ${body.version} of ${secret} is disabled again.`,
          next,
        ]),
        // `detour` means that programs were moved to the second database login so that this version could be enabled.
        ...(shown.detour === undefined
          ? []
          : [`Programs then return to ${printable(shown.detour.login)}, in a rotation that the hub starts.`]),
      ],
    };
  },
});

export const destroy = defineVerb<VersionOptions & YesOptions>({
  usage: 'destroy <secret>',
  summary: 'Permanently destroy a disabled version',
  details:
    'Without this command, the hub destroys a disabled version after 30 days, unless the secret is an encryption key, looks like a key, or is a fixed value.',
  examples: ['rollcall secret destroy fleet-token --version 1 --yes'],
  options: [versionOption, yesOption],
  run: async (context, [name], options) => {
    const secret = parseSecretName(name);
    const body = { version: readVersion(options) };
    await confirmChange(
      context,
      { endVersion: { secret, ...body } },
      options,
      `Destroy version ${body.version} of ${secret}? It can never be enabled again.`,
    );
    const answer = await context.hub().call(routes.destroyVersion, { params: { name: secret }, body });
    return { json: answer, text: [`Version ${body.version} of ${secret} is destroyed.`] };
  },
});

export const deleteSecret = defineVerb<YesOptions>({
  usage: 'delete <secret>',
  summary: 'Delete a secret that no host has',
  details: 'Deleting does not revoke a database login or API key. It stays valid in the system that checks it.',
  examples: ['rollcall secret delete fleet-token --yes'],
  options: [yesOption],
  run: async (context, [name], options) => {
    const secret = parseSecretName(name);
    await confirmChange(context, { deleteSecret: secret }, options, `Delete ${secret} with all its versions?`);
    const answer = await context.hub().call(routes.deleteSecret, { params: { name: secret } });
    if (answer.stillValid !== undefined) {
      const { issuer, versions } = answer.stillValid;
      const warning = `The credential is not revoked: the system that checks it may still accept version ${versions.join(' and ')}. Revoke it there unless programs still need it, and remove ${secret} from \`issuers\` on ${issuer}.`;
      // On standard error, so that it also reaches the log of a script.
      for (const line of wrap(warning, context.view.width)) context.progress(line);
    }
    return { json: answer, text: [`Deleted ${secret}.`] };
  },
});

function readVersion({ version }: VersionOptions): number {
  return wholeNumber('--version', version, 1);
}

function findVersion({ versions }: SecretRow, wanted: number): SecretRow['versions'][number] | undefined {
  return versions.find(({ version }) => version === wanted);
}
