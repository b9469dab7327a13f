/** `rollcall secret import --env-file` without a name: proposes a fleet file, which needs no hub. With --ask, it imports. */
import { resolve } from 'node:path';
import { parseHostId, parseParticipant } from '@rollcall/core/keys';
import { isStandardInput } from '@rollcall/core/text';
import { countOf } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { askForLine, chooseOneError, isUsable, listLikely, variableOf } from '../../credentials/choose-line.ts';
import type { IssuedImport } from '../../credentials/credential-file.ts';
import { readConfigFile, readFileVariables } from '../../credentials/file-variables.ts';
import { completeFromProject } from '../../credentials/running-project.ts';
import { proposeWithEarlierNames } from '../../legacy/earlier-proposal.ts';
import { formatProposal } from '../../output/proposal.ts';
import { type Entry, propose } from '../../proposal/propose.ts';
import { isDialog } from '../../questions/ask.ts';
import { usageError } from '../../usage-error.ts';
import type { Context, Result } from '../../verb.ts';
import { importAll } from './secret-import-all.ts';

const MOST_VARIABLES = 1_000;
const ONE_BY_ONE =
  'Check the file, or import one variable: `rollcall secret import NAME --env-file FILE --variable VARIABLE --format keep`.';

export async function proposeFleetFile(
  context: Context,
  envFile: string,
  options: IssuedImport & { readonly ask?: boolean },
): Promise<Result> {
  const usedBy = options.usedBy?.map(parseParticipant) ?? ['all'];
  const issuer = options.issuer === undefined ? undefined : parseHostId(options.issuer);
  const { listed, asEnvironment, ...file } = await readFileVariables(envFile, await readConfigFile(context, envFile));
  if (Math.max(listed.size, asEnvironment.size) > MOST_VARIABLES)
    throw usageError(`the file has over ${MOST_VARIABLES} variables`, ONE_BY_ONE);
  const { isConfig } = file;
  // A fleet file may name only variables that the environment file has.
  const inProject = options.ask && !isConfig ? await completeFromProject(envFile, listed) : { variables: listed };
  const application = { name: nameApplication(envFile, isConfig), ...inProject, usedBy, issuer, isConfig };
  const asBefore = { name: nameApplication(envFile, false), variables: asEnvironment, usedBy, issuer };
  const proposal = isConfig && !options.ask ? proposeWithEarlierNames(application, asBefore) : propose(application);
  const { entries } = proposal;
  const likely = listLikely(file.choices);
  // A file in a format of its own may have some lines that look like variables.
  const needsChoice = entries.length === 0 || (!entries.some(isImportable) && likely.some(isUsable));
  if (options.ask && needsChoice && file.choices.length > 0) {
    const choice = await askForLine(context, file.choices);
    const chosen = variableOf(choice) ?? 'SECRET';
    const one = {
      ...application,
      name: nameApplication(envFile, true),
      isConfig: true,
      chosen,
      variables: new Map([[chosen, choice.reading]]),
    };
    return importAll(context, propose(one), one, envFile);
  }
  if (entries.length === 0 && likely.length > 0) {
    const name = nameApplication(envFile, true)
      .toLowerCase()
      .replaceAll(/[^a-z\d]+/g, '-');
    const start = `rollcall secret import ${name} --env-file ${shellWord(envFile)}`;
    throw chooseOneError(
      'no variable of the file looks like a secret',
      likely,
      (line) => `${start} --variable ${line}`,
    );
  }
  if (entries.length === 0) throw usageError('no variable of the file looks like a secret', ONE_BY_ONE);
  if (options.ask) return importAll(context, proposal, application, envFile);
  const ready = entries.filter(({ isLeftOut }) => !isLeftOut);
  const scheduled = ready.filter(({ secret }) => secret.policy).length;
  const leftOut = entries.filter(({ isLeftOut }) => isLeftOut).map(({ secret }) => secret.variables?.[0]);
  return {
    json: { version: 1, secrets: Object.fromEntries(ready.map(({ name, secret }) => [name, secret])) },
    text: formatProposal(proposal, envFile),
    notes: [
      `Proposed ${countOf(ready.length, 'secret')}, ${scheduled} with a schedule. Nothing is imported yet.`,
      ...(leftOut.length > 0 ? [`note: left out ${leftOut.join(', ')}; the comments in the fleet file say why`] : []),
      ...(options.usedBy ? [] : ['note: all hosts would get these secrets; --used-by limits them']),
      ...(isDialog(context) ? ['To answer questions and import them now, add --ask.'] : []),
    ],
  };
}

function isImportable({ isLeftOut, isDatabaseOpen }: Entry): boolean {
  return !isLeftOut || isDatabaseOpen === true;
}

const GENERIC = /^(?:app|application|appsettings|conf|configuration|custom|data|home|root|secrets?|settings|tmp)$/i;

/** `shop` for `shop.env`, `/srv/shop/current/.env.production` and `/etc/shop/app.ini`. */
function nameApplication(path: string, isConfig: boolean): string {
  const parts = isStandardInput(path) || path.startsWith('/dev/fd/') ? [] : resolve(path).split('/');
  const isName = (part: string): boolean => /^(?!(?:env|environment|etc|config|current|shared|live)$)[a-z]/i.test(part);
  if (isConfig)
    return (
      parts.map((part) => part.replace(/\..*/, '')).findLast((part) => isName(part) && !GENERIC.test(part)) ?? 'app'
    );
  return parts.map((part) => part.replace(/\.env\b/, '')).findLast(isName) ?? 'app';
}
