/** `rollcall identity revocations`, and its summary after each command that revokes a certificate. */
import {
  describeLacking,
  describeListGaps,
  describeReach,
  nameCertificateUse,
} from '@rollcall/core/internal/revocation-wording';
import { type RevocationsAnswer, routes } from '@rollcall/protocol';
import { type View, wrap } from '../../output/page.ts';
import { formatTable } from '../../output/table.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

const COMMAND = 'rollcall identity revocations';
const HOSTS_IN_SUMMARY = 10;
/** Agents that the hub wakes usually confirm a list within this time. */
const WAIT = { polls: 8, everyMs: 250 } as const;

export const revocationsVerb: Verb = defineVerb({
  usage: 'revocations',
  summary: 'List revoked certificates, and hosts that may still accept them',
  details: 'Exits with 1 while a host may still accept a revoked certificate.',
  examples: [COMMAND],
  run: async ({ hub, view }) => {
    const answer = await hub().call(routes.showRevocations);
    const { certificates, lacking, omitted, isCrlCurrent } = answer;
    const isComplete = omitted === 0 && answer.incompleteUntil === undefined;
    if (certificates.length === 0 && isComplete)
      return { json: answer, text: ['No unexpired certificate is revoked.'] };
    const table = formatTable(
      [{ title: 'HOST', elastic: 8 }, { title: 'IDENTITY', elastic: 12 }, { title: 'REASON' }, { title: 'EXPIRES' }],
      certificates.map(({ host, use, reason, expiresAt }) => ({
        cells: [host, nameCertificateUse(use), reason, expiresAt.replace('.000Z', 'Z')],
      })),
      view.width,
    );
    const exit = lacking.length === 0 && isComplete && isCrlCurrent ? 0 : 1;
    return { json: answer, text: [...table, '', ...formatProgress(answer, view, lacking.length)], exit };
  },
});

/** Adds the hosts that lack the revocation to the output, if `hasRevoked` is true for the command's JSON. */
export function withRevocationProgress<Answer>(verb: Verb, hasRevoked: (answer: Answer) => boolean): Verb {
  return {
    ...verb,
    run: async (context, args, options) => {
      const result = await verb.run(context, args, options);
      if (context.global.json === true || !hasRevoked(result.json as Answer)) return result;
      const hasWarned = 'lostCertificatesUntil' in (result.json as object);
      return { ...result, text: [...result.text, ...(await summarize(context, hasWarned))] };
    },
  };
}

async function summarize({ hub, io, view }: Context, hasWarned: boolean): Promise<readonly string[]> {
  try {
    let answer = await hub().call(routes.showRevocations);
    for (let poll = 0; poll < WAIT.polls && isSpreading(answer); poll += 1) {
      await io.clock.sleep(WAIT.everyMs);
      answer = await hub().call(routes.showRevocations);
    }
    const next = answer.lacking.length === 0 ? [] : [`Check again: ${COMMAND}`];
    return [...formatProgress(answer, view, HOSTS_IN_SUMMARY, hasWarned), ...next];
  } catch {
    // The change is stored, so the command must not fail.
    return wrap(`The hub did not say which hosts refuse the certificates. Run \`${COMMAND}\`.`, view.width);
  }
}

function isSpreading({ lacking, isCrlCurrent }: RevocationsAnswer): boolean {
  return !isCrlCurrent || lacking.some(({ state }) => state === 'outdated' || state === 'reloading');
}

function formatProgress(answer: RevocationsAnswer, { width, style }: View, most: number, hasWarned = false): string[] {
  const { lacking } = answer;
  const gaps = describeListGaps(hasWarned ? { ...answer, incompleteUntil: undefined } : answer);
  return [
    describeReach(answer),
    ...lacking.slice(0, most).map(({ host, state }) => `  ${host}: ${describeLacking(state)}`),
    ...(lacking.length > most ? [`  and ${lacking.length - most} more`] : []),
    ...gaps.flatMap((gap) => wrap(gap.join(' '), width).map(style.warn)),
  ];
}
