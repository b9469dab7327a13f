/** `rollcall host compromised`. */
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
  summary: 'Lock out a stolen host, and replace what it knew',
  details:
    'Bans the host, and revokes the tokens with which it could join. Then rotates each of its secrets, as soon as the intruder cannot get the new version. `rollcall status` shows what is left. A repeat continues the same report, and --again locks out a machine that has rejoined since. So does --yes, once that report is finished. Exits 3 while a rotation waits for you, or if the host has rejoined and you decide nothing about an open list.',
  examples: [
    'rollcall host compromised web-2 --dry-run',
    'rollcall host compromised web-2 --since 3d --deadline 1h',
    'rollcall host compromised web-2 --evict web-9 --others trust',
    'rollcall host compromised ops-1 --done issuer-login:app-db',
  ],
  options: [
    { flags: '--since <time>', description: 'earliest time of the intrusion (default: when the host first joined)' },
    { flags: '--deadline <duration>', description: 'how long callers have to switch to a new version (default: 2h)' },
    { flags: '--trust <host...>', description: 'listed hosts that are yours' },
    { flags: '--evict <host...>', description: 'listed hosts to lock out too' },
    { flags: '--others <decision>', description: 'decide for all other listed hosts', choices: ['trust', 'evict'] },
    { flags: '--done <item...>', description: 'mark these items as done' },
    { flags: '--again', description: 'report the machine that has rejoined since the last report' },
    { flags: '--dry-run', description: 'show the list, and change nothing' },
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
    // Released scripts report a second intrusion like the first, and nobody reads that it has locked out nothing.
    if (options.yes === true && isFinished(plan) && trust.length + evict.length + done.length === 0) {
      body.again = true;
      plan = await send(true);
    }
    if (others !== undefined) {
      // By name, so that a host that joins during the question is not covered.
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
    const isHeldUp = answer.items.some(
      ({ kind, state }) => state === 'waiting' || (state === 'open' && (kind === 'secret' || kind === 'host')),
    );
    // A script that reports a second intrusion must not take this for a lockout.
    const exit = isHeldUp || answer.mayMeanNewMachine === true ? 3 : 0;
    return { json: answer, text: formatCompromise(answer, false, context.view), exit };
  },
});

/** Whether the host has rejoined, and its earlier report has nothing left to continue. */
function isFinished({ isSpared, items }: CompromiseAnswer): boolean {
  return isSpared === true && items.every(({ state }) => state === 'done');
}

/** A hub from before 0.6 ignores `again`, and takes a request with decisions as part of the earlier report. */
function assertReportsAgain({ host, isSpared, hasRejoined, changes }: CompromiseAnswer): void {
  if (isSpared !== undefined || hasRejoined === true || changes.evicted.includes(host)) return;
  throw new RollcallError('usage', {
    reason: 'the hub is too old for --again, so nothing was changed',
    hint: `Run \`rollcall host compromised ${host}\` without other options.`,
  });
}

/** Probes send each new token to the verifiers, and one of them may run on the compromised host. */
async function formatVerifiers(context: Context, { items }: CompromiseAnswer): Promise<string[]> {
  const lines: string[] = [];
  for (const { kind, name, state } of items) {
    if (kind !== 'secret' || state === 'done' || name === 'master') continue;
    try {
      const { verifiers } = await context.hub().call(routes.listVerifiers, { params: { name } });
      lines.push(...verifiers.flatMap((verifier) => formatVerifierToReview(name, verifier)));
    } catch (error) {
      // A damaged secret must not keep the intruder inside.
      if (!isRollcallError(error)) throw error;
      lines.push(`  those of ${name}, which the hub cannot list (${error.code})`);
    }
  }
  return lines.length === 0
    ? []
    : ['', 'These URLs get the new tokens. First remove any that you do not trust:', ...lines];
}
