/** `rollcall secret import --env-file` without a name: proposes a fleet file, and needs no hub. */
import { resolve } from 'node:path';
import { parseHostId, parseParticipant, readEnvVariables } from '@rollcall/core/keys';
import { isStandardInput } from '@rollcall/core/text';
import { countOf } from '@rollcall/core/wording';
import type { IssuedImport } from '../../credential-file.ts';
import { readSecretFile } from '../../input-file.ts';
import { formatProposal } from '../../output/proposal.ts';
import { propose } from '../../proposal/propose.ts';
import { usageError } from '../../usage-error.ts';
import type { Context, Result } from '../../verb.ts';

const MOST_VARIABLES = 1_000;
const ONE_BY_ONE =
  'Check the file, or import one variable: `rollcall secret import NAME --env-file FILE --variable VARIABLE --format keep`.';

export async function proposeFleetFile(context: Context, envFile: string, options: IssuedImport): Promise<Result> {
  const usedBy = options.usedBy?.map(parseParticipant) ?? ['all'];
  const issuer = options.issuer === undefined ? undefined : parseHostId(options.issuer);
  const variables = readEnvVariables(await readSecretFile(context, envFile));
  if (variables.size > MOST_VARIABLES) throw usageError(`the file has over ${MOST_VARIABLES} variables`, ONE_BY_ONE);
  const proposal = propose({ name: nameApplication(envFile), variables, usedBy, issuer });
  const { entries } = proposal;
  if (entries.length === 0) throw usageError('no variable of the file looks like a secret', ONE_BY_ONE);
  const ready = entries.filter(({ isLeftOut }) => !isLeftOut);
  const scheduled = ready.filter(({ secret }) => secret.policy).length;
  const leftOut = entries.filter(({ isLeftOut }) => isLeftOut).map(({ secret }) => secret.variables?.[0]);
  return {
    json: { version: 1, secrets: Object.fromEntries(ready.map(({ name, secret }) => [name, secret])) },
    text: formatProposal(proposal, envFile),
    notes: [
      `Proposed ${countOf(ready.length, 'secret')}, ${scheduled} with a schedule. Nothing is imported yet.`,
      ...(leftOut.length > 0 ? [`note: left out ${leftOut.join(', ')}; the comments say why`] : []),
      ...(options.usedBy ? [] : ['note: all hosts would get these secrets; --used-by limits them']),
    ],
  };
}

/** `shop` for `shop.env`, and for `/srv/shop/current/.env.production`. */
function nameApplication(path: string): string {
  const parts = isStandardInput(path) || path.startsWith('/dev/fd/') ? [] : resolve(path).split('/');
  const isName = (part: string): boolean => /^(?!(?:env|environment|etc|config|current|shared|live)$)[a-z]/i.test(part);
  return parts.map((part) => part.replace(/\.env\b/, '')).findLast(isName) ?? 'app';
}
