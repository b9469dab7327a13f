/**
 * The questions of `rollcall rotation start --auto all --ask`. A rotation stops for unverified items, which are things
 * that it depends on but that Rollcall cannot observe. These questions let the operator settle them before the start.
 * The hub stores the answers, so they also apply to later rotations, including scheduled ones.
 */
import { isRollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { describeCause } from '@rollcall/core/internal/remedies';
import { type PlanAnswer, routes } from '@rollcall/protocol';
import { searchHosts } from '../../hub/search-hosts.ts';
import { firstOf, indented, wrap } from '../../output/page.ts';
import { formatProblems } from '../../output/problems.ts';
import { askUntilValid, askYesOrNo, tell } from '../../questions/ask.ts';
import type { Context } from '../../verb.ts';
import { foreseeStops, type Offer } from './foreseen-stops.ts';

/** The reason that the hub records for each risk that is accepted here. */
const REASON = 'Answered at the start of a rotation';
/** What can go wrong, by the code of the unverified item. Shown before the question. */
const CAUTIONS: Readonly<Record<string, string>> = {
  no_service:
    'Rollcall cannot test whether any server accepts the new version. If a server accepts only one version, requests will fail until the server and its callers have all switched. If the server never receives the new version, they will keep failing. To set up a test, press Enter, and run `rollcall service connect` on the server’s host. If that host has no agent, connect one of the server’s clients with --check. A vendor’s server will not accept a value that Rollcall generates.',
  one_version:
    'Requests to this server will fail until it and its callers have all switched. A cutover keeps the interruption short: all hosts switch and restart at the same moment, regardless of the restart budget. If a check then fails, all hosts return to the old version.',
  list_missing:
    'If programs load only one key, each rotation invalidates the sessions and tokens that the old key has signed. During the switch, hosts that use different keys also reject each other’s sessions and tokens.',
};

interface Plan extends PlanAnswer {
  /** Whether the secret's policy lets the hub disable the old version based on agents' reports alone. */
  readonly isUnattended: boolean;
}

/**
 * Asks about whatever is expected to stop the rotations of `secrets`, and stores the answers on the hub as policy
 * settings and accepted risks. Then lists the problems that need a fix instead of an answer. It starts no rotation.
 * `excluded` lists the hosts and programs that the rotations will not wait for.
 */
export async function askBeforeStart(
  context: Context,
  secrets: readonly string[],
  excluded: readonly string[],
): Promise<void> {
  const { view } = context;
  let plans = await readPlans(context, secrets);
  // A program that is reported as unconnected may have been connected since the last scan, so scan again.
  const stale = plans.filter(({ unverified }) => unverified.some(({ code }) => code === 'reader_unconnected'));
  if (stale.length > 0) {
    await searchHosts(
      context,
      stale.map(({ secret }) => secret),
    );
    plans = await readPlans(context, secrets);
  }
  const attended = plans.filter(({ isUnattended }) => !isUnattended);
  // Plan again after the policy changes, because items that are only warnings otherwise stop an unattended rotation.
  if (attended.length > 0 && (await askToTrustAgents(context, attended))) plans = await readPlans(context, secrets);
  const { offers, toFix } = foreseeStops(plans, excluded);
  for (const offer of offers) {
    if (offer.code === 'one_version') await askToSwitchTogether(context, offer);
    else if (offer.code !== 'no_service') await askToAccept(context, offer);
    else for (const one of offer.secrets) await askToSkipTest(context, one);
  }
  for (const { secret, items } of toFix) {
    const causes = groupBlockers(items).map((cause) => ({ ...cause, label: cause.code }));
    tell(context, [
      '',
      `The rotation of ${secret} will stop until you fix this:`,
      ...formatProblems(causes, secret, view),
    ]);
  }
  if (attended.length + offers.length + toFix.length > 0) tell(context, ['']);
}

/**
 * Fetches the plans of those rotations that can start, and whose policy this operator may change. Skips the others
 * silently, because the start itself reports each refusal.
 */
async function readPlans(context: Context, secrets: readonly string[]): Promise<Plan[]> {
  const plans: Plan[] = [];
  for (const name of secrets) {
    try {
      const plan = await context.hub().call(routes.planRotation, { params: { name } });
      if (plan.refusal !== undefined) continue;
      // No route reports the operator's role. An empty policy change tests it: the request changes nothing, and needs
      // the same role as changing the policy or accepting a risk.
      const { policy } = await context.hub().call(routes.changePolicy, { params: { name }, body: { set: {} } });
      plans.push({ ...plan, isUnattended: policy.unattended === true });
    } catch (error) {
      if (!isRollcallError(error)) throw error;
    }
  }
  return plans;
}

/**
 * Asks whether to set `unattended` in the policies of these secrets, and does so if the operator agrees. Returns
 * whether the operator agreed. A scheduled rotation needs that setting to finish, even if no agent tests a service.
 */
async function askToTrustAgents(context: Context, plans: readonly Plan[]): Promise<boolean> {
  const secrets = plans.map(({ secret }) => secret);
  const selfReported = plans.filter(({ isSelfReported }) => isSelfReported).map(({ secret }) => secret);
  const waiting =
    selfReported.length === 0
      ? 'scheduled rotations'
      : `scheduled rotations and each rotation of ${selfReported.join(', ')}`;
  const undo = formatFix({ command: 'secret policy', args: [secrets[0] ?? '', '--no-unattended'] });
  const text = `For ${secrets.join(', ')}, agents report who still uses the old version, and the hub cannot verify those reports. For that reason, ${waiting} wait for your confirmation before the old version is disabled. If you trust the reports, the hub disables the old version without asking, and a compromised host could make that happen too early. Your answer also applies to later rotations. You can undo it for each secret, for example with \`${undo}\`.`;
  tell(context, ['', ...wrap(text, context.view.width)]);
  if (!(await askYesOrNo(context, 'Trust the reports of agents?'))) return false;
  for (const name of secrets)
    await context.hub().call(routes.changePolicy, { params: { name }, body: { set: { unattended: true } } });
  return true;
}

/** Offers a cutover, in which all hosts switch at the same moment, for a server that accepts only one version. */
async function askToSwitchTogether(context: Context, offer: Offer): Promise<void> {
  explain(context, offer);
  if (!(await askYesOrNo(context, 'Use a cutover for this and later rotations?'))) return;
  for (const { secret: name } of offer.secrets)
    await context
      .hub()
      .call(routes.changePolicy, { params: { name }, body: { set: { switch: 'together' }, unset: ['batch'] } });
}

async function askToAccept(context: Context, offer: Offer): Promise<void> {
  explain(context, offer);
  if (await askYesOrNo(context, 'Accept this risk, including for later rotations and for hosts that join later?'))
    await accept(context, offer);
}

/**
 * Accepts the risk `no_service` for one secret, but only if the operator types the secret's name. A rotation that tests
 * no server can lock callers out.
 */
async function askToSkipTest(context: Context, untested: Offer['secrets'][number]): Promise<void> {
  const { secret } = untested;
  const offer = { code: 'no_service', secrets: [untested] };
  explain(context, offer);
  const isAccepted = await askUntilValid(
    context,
    `To rotate without a test, now and later, type ${secret}: `,
    'Type the name of the secret, or press Enter to connect its server first.',
    (answer) => (answer === secret ? true : /^(?:|no?)$/i.test(answer) ? false : undefined),
  );
  if (isAccepted) await accept(context, offer);
}

/** Prints why the rotations would stop, and the caution for that code if there is one. */
function explain(context: Context, { code, secrets }: Offer): void {
  const { view } = context;
  const sentences = secrets.flatMap(({ secret, items }) =>
    groupBlockers(items).map((cause) => describeCause(cause, secret, view.nowMs)),
  );
  tell(context, [
    '',
    ...wrap(`${secrets.map(({ secret }) => secret).join(', ')} would stop for ${code}:`, view.width),
    ...firstOf([...new Set(sentences)], (sentence) => indented(sentence, view, 2)),
    ...(code in CAUTIONS ? indented(CAUTIONS[code] ?? '', view, 2) : []),
  ]);
}

/** Records the offer's risk as accepted on the hub, including items that appear later in the same scopes. */
async function accept(context: Context, { code, secrets }: Offer): Promise<void> {
  for (const { secret: name, scopes } of secrets) {
    const body = { code, who: [...scopes], inAdvance: true, reason: REASON };
    await context.hub().call(routes.acceptUnverified, { params: { name }, body });
  }
}
