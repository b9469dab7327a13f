/** Offers an operator a front for a server that terminates TLS itself and accepts one token. */

import { isRollcallError, type RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import type { Context } from '../verb.ts';
import type { HttpsFront } from './find/checks/https-front.ts';
import type { Flags } from './find/target.ts';
import { readConfigWords } from './find/tls/config-words.ts';
import { findKeyFile } from './find/tls/server-key.ts';
import type { Plan } from './plan/plan.ts';
import type { PlainPlan } from './plan/plan-plain.ts';
import { obstacleError, surveyPort } from './plan/plan-server-tls.ts';

const ATTEMPTS = 3;
const REFUSALS = ['unit_client_certificates', 'unit_tls_unsupported'] as const;

/** Resolves to the plan with the front, or to `undefined` if the operator declines it or the server cannot have one. */
export async function offerHttpsFront(
  context: Context,
  plain: PlainPlan,
  { port: { host, port }, flags }: HttpsFront,
  planWith: (flags: Flags) => Promise<Plan>,
): Promise<Plan | undefined> {
  const name = printable(plain.unit.id);
  const explain = ({ details }: RollcallError): undefined => {
    const text = printable(`${name} cannot have a front for HTTPS: ${String(details['cause'])}.`);
    context.io.stderr.write(`\n${text}\n`);
  };
  const paths = plain.files.map(({ path }) => path);
  const words = await readConfigWords(context, plain.unit, paths);
  const survey = await surveyPort(context, plain, { address: host, port }, words);
  if (survey === undefined) return undefined;
  if (survey.kind !== 'usable') return explain(obstacleError(plain, port, survey));
  const found = await findKeyFile(context, words.paths, survey.certificate);
  let lead = `
Rollcall can put a front, a small proxy, on port ${port}. The front accepts both
the old and the new version of the secret during a rotation. It serves TLS with
the server's certificate and private key.
${found === undefined ? 'Type the path of that key, or press Enter to continue without a front.' : 'Press Enter to use this key file, or type another path, or "no" for no front.'}`;
  for (let attempt = 1; ; attempt += 1) {
    const prompt = found === undefined ? 'Private key: ' : `Private key [${printable(found)}]: `;
    const tlsKey = (await context.io.stdin.ask(`${lead}\n${prompt}`)).trim().replace(/^y(?:es)?$/i, '') || found;
    if (tlsKey === undefined || /^no?$/i.test(tlsKey)) return undefined;
    try {
      return await planWith({ ...flags, tlsKey });
    } catch (error) {
      if (REFUSALS.some((code) => isRollcallError(error, code))) return explain(error as RollcallError);
      if (!isRollcallError(error, 'run_tls_unusable')) throw error;
      if (attempt === ATTEMPTS) return undefined;
      // The error's own cause repeats the answer, which may be a pasted key.
      lead = 'That file does not contain the key of the server\'s certificate. Try again, or type "no".';
    }
  }
}
