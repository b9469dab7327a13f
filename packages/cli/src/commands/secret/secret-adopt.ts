/** `rollcall secret adopt`: gives a restored hub the tokens that hosts use now. */
import { parseJson } from '@rollcall/core/json';
import { parseSecretName } from '@rollcall/core/keys';
import { formatInstant } from '@rollcall/core/wording';
import { type AdoptTokensBody, routes } from '@rollcall/protocol';
import { readSecretText } from '../../input/input-file.ts';
import { formatNames } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, yesOption } from '../../verb.ts';

export const adopt = defineVerb<{ readonly file?: string; readonly yes?: boolean }>({
  usage: 'adopt <secret>',
  summary: 'After a restore, copy the tokens that hosts use to the hub',
  details:
    'The agents send their tokens to the hub, and more than half of the hosts must confirm each token. Adopting stops a running rotation of the secret. The command fails if that rotation was started because of a leak.',
  examples: ['rollcall secret adopt fleet-token', 'rollcall secret adopt fleet-token --file ./tokens.json'],
  options: [
    {
      flags: '--file <file>',
      description: 'for agents before 0.4: tokens.json of an online host, or - for standard input',
    },
    yesOption,
  ],
  run: async (context, [name], options) => {
    const secret = parseSecretName(name);
    const params = { name: secret };
    const file =
      options.file === undefined ? undefined : parseTokens(secret, await readSecretText(context, options.file));
    const ask = async (body: { dryRun: boolean; send?: number }) =>
      file === undefined
        ? context.hub().call(routes.adoptFromHosts, { params, body })
        : {
            ...(await context.hub().call(routes.adoptTokens, { params, body: { ...file, ...body } })),
            send: file.send,
          };
    const { send, confirmations } = await ask({ dryRun: true });
    for (const { version, confirmed, unconfirmed } of confirmations) {
      const total = confirmed.length + unconfirmed.length;
      context.progress(
        `Version ${version} is confirmed by ${confirmed.length} of ${total} hosts: ${formatNames(confirmed)}`,
      );
      if (unconfirmed.length > 0) context.progress(`  not confirmed by: ${formatNames(unconfirmed)}`);
    }
    await context.confirm(`Make version ${send} of ${secret} current on all hosts that have it?`, options);
    const answer = await ask({ dryRun: false, send });
    const enabled = answer.versions.filter(({ state }) => state === 'enabled');
    return {
      json: answer,
      text: [
        `Version ${send} of ${secret} is current.`,
        ...enabled.flatMap(({ version, verifyUntil }) => [
          `Version ${version} is accepted until ${formatInstant(verifyUntil, context.view.nowMs)}.`,
          'When `rollcall secret show` lists no caller that sends it, disable it:',
          `  rollcall secret disable ${secret} --version ${version}`,
        ]),
      ],
    };
  },
});

/** The hub validates the numbers and tokens. No error repeats a part of the file. */
function parseTokens(secret: string, text: string): AdoptTokensBody {
  const file = parseJson(text) as Partial<AdoptTokensBody & { secret: string }> | null;
  if (file?.secret !== secret || file.send === undefined || file.accept === undefined) {
    throw usageError(`this is not a tokens.json of ${secret}`, 'Copy it from the token file directory of a host.');
  }
  return { send: file.send, accept: file.accept };
}
