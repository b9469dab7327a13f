/**
 * `rollcall host compromised`: asks the hub to lock out a host and rotate the secrets that it had. The hub keeps a
 * checklist for the incident, which includes other hosts that an operator must either trust or evict.
 *
 * The command first sends the request as a dry run, shows the result, asks for confirmation if anything would change,
 * and then sends the real request. Repeating the command continues the same incident.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseHostId } from '@rollcall/core/keys';
import { routes } from '@rollcall/protocol';
import type { CompromiseAnswer, CompromiseBody } from '@rollcall/protocol/internal/compromises';
import { durationOption, pastOption } from '../../input/time-option.ts';
import { formatCompromise, listUndecided } from '../../output/compromise.ts';
import { formatVerifierToReview } from '../../output/restore.ts';
import { confirmChange } from '../../questions/confirm-change.ts';
import { type Context, defineVerb, type Verb, yesOption } from '../../verb.ts';

interface Options {
  readonly again?: boolean;
  readonly since?: string;
  readonly deadline?: string;
  readonly trust?: readonly string[];
  readonly evict?: readonly string[];
  readonly others?: 'trust' | 'evict';
  readonly done?: readonly string[];
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export const compromised: Verb = defineVerb<Options>({
  usage: 'compromised <host>',
  summary: 'Lock out a compromised host, and rotate its secrets',
  details:
    'Bans the host, and revokes the tokens with which it could join. It then rotates each of the host’s secrets, as soon as the intruder can no longer obtain the new version. The command prints a checklist, which includes other hosts that you must either trust or evict. `rollcall status` shows the remaining items.\n\nRunning the command again continues the same incident. If the host has rejoined since then, add --again to lock it out again. --yes has the same effect once the earlier checklist is finished.\n\nExits 3 while a rotation is waiting for you. It also exits 3 if the host has rejoined, was not locked out again, and the command decided nothing on an unfinished checklist.',
  examples: [
    'rollcall host compromised web-2 --dry-run',
    'rollcall host compromised web-2 --since 3d --deadline 1h',
    'rollcall host compromised web-2 --evict web-9 --others trust',
    'rollcall host compromised ops-1 --done issuer-login:app-db',
  ],
  options: [
    { flags: '--since <time>', description: 'earliest time of the intrusion (default: when the host first joined)' },
    { flags: '--deadline <duration>', description: 'how long callers have to switch to a new version (default: 2h)' },
    { flags: '--trust <host...>', description: 'hosts on the checklist that you confirm are yours' },
    { flags: '--evict <host...>', description: 'hosts on the checklist to lock out as well' },
    {
      flags: '--others <decision>',
      description: 'decision for all other hosts on the checklist',
      choices: ['trust', 'evict'],
    },
    { flags: '--done <item...>', description: 'mark these checklist items as done' },
    { flags: '--again', description: 'report a new compromise of a host that has rejoined since the last report' },
    { flags: '--dry-run', description: 'show the checklist without changing anything' },
    yesOption,
  ],
  run: async (context, [id], options) => {
    const host = parseHostId(id);
    const { since, deadline, trust = [], evict = [], others, done = [] } = options;
    const body = {
      again: options.again === true,
      ...(since !== undefined && { since: await pastOption('--since', since, context.hubTimeMs) }),
      ...(deadline !== undefined && { windowMs: durationOption('--deadline', deadline) }),
      trust: trust.map(parseHostId),
      evict: evict.map(parseHostId),
      done: [...done],
    } satisfies CompromiseBody;
    const send = (dryRun: boolean): Promise<CompromiseAnswer> =>
      context.hub().call(routes.containHost, { params: { host }, body: { ...body, dryRun } });
    let plan = await send(true);
    // Treat --yes as --again once the earlier incident is finished. Existing scripts report a second intrusion with the
    // same command as the first, and nobody would notice that it had locked nothing out.
    if (options.yes === true && isFinished(plan) && trust.length + evict.length + done.length === 0) {
      body.again = true;
      plan = await send(true);
    }
    if (others !== undefined) {
      // List the undecided hosts by name, so that the decision does not cover a host that joins during the
      // confirmation.
      body[others] = [...body[others], ...listUndecided(plan).map(({ name }) => name)];
      plan = await send(true);
    }
    if (body.again) assertReportsAgain(plan);
    const verifiers = await formatVerifiers(context, plan);
    const shown = [...formatCompromise(plan, true, context.view), ...verifiers];
    if (options.dryRun === true) return { json: plan, text: shown };
    if (Object.values(plan.changes).some((names) => names.length > 0)) {
      for (const line of options.yes === true ? verifiers : [...shown, '']) context.progress(line);
      const hosts = plan.changes.evicted;
      if (hosts.length === 0) await context.confirm('Continue?', options);
      else await confirmChange(context, { hosts }, options, 'Continue?');
    }
    const answer = await send(false);
    const needsOperator = answer.items.some(
      ({ kind, state }) => state === 'waiting' || (state === 'open' && (kind === 'secret' || kind === 'host')),
    );
    // Also exit 3 if the host has rejoined and was not locked out again. A script that reports a second intrusion must
    // not mistake that result for a lockout.
    const exit = needsOperator || answer.mayMeanNewMachine === true ? 3 : 0;
    return { json: answer, text: formatCompromise(answer, false, context.view), exit };
  },
});

/** Whether the host has rejoined since the earlier report, and every item on that report's checklist is done. */
function isFinished({ isSpared, items }: CompromiseAnswer): boolean {
  return isSpared === true && items.every(({ state }) => state === 'done');
}

/**
 * Throws `usage` if the dry run shows that the hub has ignored `again`. A hub older than 0.6 does not know that field,
 * and treats a request with decisions as part of the earlier report.
 */
function assertReportsAgain({ host, isSpared, hasRejoined, changes }: CompromiseAnswer): void {
  if (isSpared !== undefined || hasRejoined === true || changes.evicted.includes(host)) return;
  throw new RollcallError('usage', {
    reason: 'the hub is too old for --again, so nothing was changed',
    hint: `Run \`rollcall host compromised ${host}\` without other options.`,
  });
}

/**
 * Lists the verifier URLs of the secrets that are still to be rotated, for the operator to review. The hub's probes
 * send each new token to these URLs, and one of them may be on the compromised host.
 */
async function formatVerifiers(context: Context, { items }: CompromiseAnswer): Promise<string[]> {
  const lines: string[] = [];
  for (const { kind, name, state } of items) {
    if (kind !== 'secret' || state === 'done' || name === 'master') continue;
    try {
      const { verifiers } = await context.hub().call(routes.listVerifiers, { params: { name } });
      lines.push(...verifiers.flatMap((verifier) => formatVerifierToReview(name, verifier)));
    } catch (error) {
      // A secret that the hub cannot read must not prevent the lockout.
      if (!isRollcallError(error)) throw error;
      lines.push(`  the verifier URLs of ${name}, which the hub cannot list (${error.code})`);
    }
  }
  return lines.length === 0
    ? []
    : ['', 'These URLs will receive the new tokens. First remove any that you do not trust:', ...lines];
}
