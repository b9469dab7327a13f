/** `secret list`: the versions of all secrets, and the hub's summary of each. */
import { isRollcallError } from '@rollcall/core/errors';
import { isWorthListing, planningBacklog } from '@rollcall/core/internal/summary';
import { routes, type SecretRow } from '@rollcall/protocol';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import { isUntouchedMaster, type VerboseOptions, verboseOption } from '../../output/internals.ts';
import { formatSecrets } from '../../output/secrets.ts';
import { formatExtendedVersions, formatSummaries } from '../../output/summaries.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

export const list: Verb = defineVerb<VerboseOptions>({
  usage: 'list',
  summary: 'List secrets with their age and problems',
  details:
    'Lists the versions of all secrets. Then shows the owner, age and next rotation of each secret, and the outcome of `rotation plan`. Secrets that need action from an operator come first. If the output is not a terminal, these details appear as extra columns in the row of the current version.',
  examples: ['rollcall secret list'],
  options: [verboseOption],
  run: async (context, _args, { verbose = false }) => {
    const { view, io } = context;
    const answer = await context.hub().call(routes.listSecrets);
    const all = await readSummaries(context);
    const json = { ...answer, ...(all && { summaries: all }) };
    const summaries = all?.filter((one) => verbose || isWorthListing(one)) ?? [];
    const isShown = ({ name, versions }: SecretRow): boolean =>
      !versions.every(({ version }) => isUntouchedMaster(name, version)) || summaries.some((one) => one.name === name);
    const secrets = answer.secrets.filter((one) => verbose || isShown(one));
    if (secrets.length === 0)
      return {
        json,
        text: ['No shared tokens yet. Import one: rollcall secret import NAME --file FILE --format keep'],
      };
    if (summaries.length === 0) return { json, text: formatSecrets(secrets, view) };
    if (!io.stdout.isTerminal) return { json, text: formatExtendedVersions(secrets, summaries, view) };
    return { json, text: [...formatSecrets(secrets, view), '', ...formatSummaries(summaries, view)] };
  },
});

/** The hub plans only some secrets for each request, so this asks again while that helps. An older hub has no summaries. */
async function readSummaries(context: Context, backlogBefore = Infinity): Promise<SecretSummary[] | undefined> {
  try {
    const { summaries } = await context.hub().call(routes.listSummaries, { query: {} });
    const backlog = planningBacklog(summaries);
    return backlog > 0 && backlog < backlogBefore ? await readSummaries(context, backlog) : summaries;
  } catch (error) {
    if (isRollcallError(error) && error.code === 'not_found') return undefined;
    throw error;
  }
}
