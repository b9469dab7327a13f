/** `rollcall secret policy`: shows or changes when a secret rotates, and whether that needs a person. */
import { isScheduled, joinSplitRanges, type PolicyField, policyFields } from '@rollcall/core/internal/policy';
import { parseSecretName } from '@rollcall/core/keys';
import { routes } from '@rollcall/protocol';
import type { PolicyAnswer, SecretPolicy } from '@rollcall/protocol/internal/policy';
import { formatPolicy, formatStops, formatUnattendedHint } from '../../output/policy.ts';
import { formatAcceptances } from '../../output/verdict.ts';
import { warnOfLikelyKey } from '../../questions/likely-key.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

interface PolicyOptions extends Omit<SecretPolicy, 'batch'> {
  readonly batch?: string;
  readonly unset?: readonly string[];
}

export const policy: Verb = defineVerb<PolicyOptions>({
  usage: 'policy <secret>',
  summary: 'Show or set when a secret rotates automatically',
  details: 'Settings that you omit are unchanged. A change also applies to a running rotation.',
  examples: [
    'rollcall secret policy fleet-token --every 30d --unattended --owner payments',
    "rollcall secret policy fleet-token --allowed-hours 'Mon-Thu 09:00-16:00' \\",
    '    --time-zone Europe/Berlin',
    'rollcall secret policy route-password --switch together',
    'rollcall secret policy fleet-token --unset allowed-hours',
  ],
  options: [
    { flags: '--owner <text>', description: 'team or person that is shown as the owner in notifications' },
    { flags: '--every <duration>', description: 'rotate this long after the last rotation started' },
    { flags: '--schedule <cron>', description: 'rotate on this cron schedule (five fields), instead of --every' },
    {
      flags: '--allowed-hours <range...>',
      description: 'when the hub may automatically start a rotation, switch callers and disable the old version',
    },
    { flags: '--time-zone <name>', description: 'time zone of the schedule and the allowed hours (default: UTC)' },
    {
      flags: '--quiet-window <duration>',
      description: 'how long the old version must be unused before it can be disabled',
    },
    {
      flags: '--unattended',
      description: 'let the hub disable the old version based only on reports from agents, without an operator',
    },
    { flags: '--no-unattended', description: 'turn off --unattended' },
    {
      flags: '--switch <how>',
      description: 'use a cutover: switch and restart all hosts at the same moment, which briefly interrupts callers',
      choices: ['together'],
    },
    { flags: '--batch <n>', description: 'how many hosts switch at a time in scheduled rotations' },
    { flags: '--unset <field...>', description: 'remove these fields', choices: [...policyFields.map(toFlag), 'all'] },
  ],
  run: async (context, [secret], options) => {
    const params = { name: parseSecretName(secret) };
    const { unset: names = [], batch, allowedHours } = options;
    const given = policyFields.filter((field) => options[field] !== undefined);
    const both = given.map(toFlag).find((flag) => names.includes(flag));
    if (both !== undefined) throw usageError(`--${both} and --unset ${both} cannot be combined`);
    // The shell has split neither a range with a space, nor ranges that each have their own flag.
    const isRepeated = (context.argv ?? []).filter((word) => word.startsWith('--allowed-hours')).length > 1;
    const hours =
      allowedHours && joinSplitRanges(allowedHours, (at) => !isRepeated && !allowedHours[at]?.includes(' '));
    const set: SecretPolicy = {
      ...Object.fromEntries(given.map((field) => [field, options[field]])),
      ...(hours && { allowedHours: hours.ranges }),
      ...(batch !== undefined && { batch: wholeNumber('--batch', batch, 1) }),
    };
    const unset = policyFields.filter((field) => names.includes('all') || names.includes(toFlag(field)));
    const answer = await (given.length + unset.length === 0
      ? context.hub().call(routes.showPolicy, { params })
      : context.hub().call(routes.changePolicy, { params, body: { set, unset } }));
    const text = [...formatPolicy(answer, context.view), ...(await formatAdvice(context, answer))];
    return { json: answer, notes: hours?.notes.map((note) => `note: ${note}`) ?? [], text };
  },
});

function toFlag(field: PolicyField): string {
  return field.replaceAll(/[A-Z]/g, '-$&').toLowerCase();
}

/** Says now what would call a person weeks later. */
async function formatAdvice(context: Context, { secret, policy: fields }: PolicyAnswer): Promise<string[]> {
  if (secret === 'master') return [];
  const { hub, view } = context;
  // The policy is stored, so a failure here must not fail the command.
  const plan = await hub()
    .call(routes.planRotation, { params: { name: secret } })
    .catch(() => undefined);
  const isAutomatic = isScheduled(fields) || fields.unattended;
  if (isAutomatic) warnOfLikelyKey(context, secret, plan);
  return [
    ...formatAcceptances(plan?.acceptances ?? [], view),
    ...(isAutomatic ? formatStops(plan, view) : []),
    ...(isAutomatic && !fields.unattended ? formatUnattendedHint(secret) : []),
  ];
}
