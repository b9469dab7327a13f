/** `rollcall secret adopt`: gives a restored hub the tokens that hosts use now. */
import { parseJson } from '@rollcall/core/json';
import { parseSecretName } from '@rollcall/core/keys';
import { formatInstant } from '@rollcall/core/wording';
import { type AdoptTokensBody, routes } from '@rollcall/protocol';
import { readSecretFile } from '../input-file.ts';
import { usageError } from '../usage-error.ts';
import { defineVerb } from '../verb.ts';

export const adopt = defineVerb<{ readonly file: string }>({
  usage: 'adopt <secret>',
  summary: 'After a restore, take over the tokens that hosts use',
  details: 'The hub compares the file with what hosts report. It ends a running rotation of the secret.',
  examples: ['rollcall secret adopt fleet-token --file ./tokens.json'],
  options: [
    { flags: '--file <file>', description: 'tokens.json of an online host, or - for standard input', required: true },
  ],
  run: async (context, [name], { file }) => {
    const secret = parseSecretName(name);
    const body = parseTokens(secret, await readSecretFile(context, file));
    const answer = await context.hub().call(routes.adoptTokens, { params: { name: secret }, body });
    const enabled = answer.versions.filter(({ state }) => state === 'enabled');
    return {
      json: answer,
      text: [
        `Version ${body.send} of ${secret} is current.`,
        ...enabled.flatMap(({ version, verifyUntil }) => [
          `Version ${version} is accepted until ${formatInstant(verifyUntil, context.view.nowMs)}.`,
          'When no caller sends it, disable it:',
          `  rollcall secret disable ${secret} --version ${version}`,
        ]),
      ],
    };
  },
});

/** The hub validates the numbers and tokens. No error repeats a part of the file. */
function parseTokens(secret: string, bytes: Uint8Array): AdoptTokensBody {
  const file = parseJson(bytes) as Partial<AdoptTokensBody & { secret: string }> | null;
  if (file?.secret !== secret || file.send === undefined || file.accept === undefined) {
    throw usageError(`this is not a tokens.json of ${secret}`, 'Copy it from the token file directory of a host.');
  }
  return { send: file.send, accept: file.accept };
}
