/** `rollcall service connect` without a name: the agent searches its host, and the command proposes each program that it has found. */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import type { Findings } from '../../connect/find/group-findings.ts';
import { searchHost } from '../../connect/find/search-host.ts';
import { fixOf } from '../../connect/find/target.ts';
import type { Plan } from '../../connect/plan/plan.ts';
import { proposeConnection } from '../../connect/propose.ts';
import { formatNames, wrap } from '../../output/page.ts';
import { askForSecondary } from '../../questions/secondary.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context, Result, VerbOptions } from '../../verb.ts';
import type { Outcome } from '../each-in-turn.ts';
import { type ConnectOptions, mayAsk } from './connect-one.ts';
import { connectSeveral, refuse } from './connect-several.ts';

export async function connectFound(
  context: Context,
  setup: AgentSetup,
  options: ConnectOptions,
  runFlags: readonly VerbOptions[],
): Promise<Result> {
  const findings = await searchHost(context, setup);
  const { isComplete } = findings;
  const [prepared, refused]: [Plan[], Outcome[]] = [[], []];
  const ask = mayAsk(context, options) ? askForSecondary : undefined;
  for (const target of findings.programs)
    await proposeConnection(context, setup, { target, options, runFlags }, ask).then(
      (plan) => prepared.push(plan),
      (failure: unknown) => {
        if (!isRollcallError(failure)) throw failure;
        refused.push(refuse(target, failure, options));
      },
    );
  for (const { name, secret } of findings.daemons) {
    const hint = `On the hub, run \`${formatFix({ command: 'secret scan', args: [secret] })}\` for the next step.`;
    refused.push({ name, failure: new RollcallError('copies_found', { hint }) });
  }
  const result = await connectSeveral(context, prepared, refused, options);
  const planned = new Set(prepared.flatMap(({ files }) => files.map(({ path }) => path)));
  const others = findings.others.filter((copy) => copy.pid !== undefined || !planned.has(copy.place));
  const rest = describeRest(context, { ...findings, others }, isComplete, options);
  const none = isComplete
    ? 'All programs that the search found are already connected.'
    : 'The search found no programs.';
  return {
    ...(!isComplete && { failure: new RollcallError('scan_incomplete') }),
    ...result,
    json: { ...(result.json as object), unread: findings.unread.flatMap(({ paths }) => paths), isComplete },
    text: [
      ...(prepared.length + refused.length === 0 ? [none] : result.text),
      ...(rest.length > 0 ? ['', ...rest] : []),
    ],
  };
}

function describeRest(
  { view }: Context,
  { unread, others }: Findings,
  isComplete: boolean,
  options: ConnectOptions,
): string[] {
  const commands = unread.map((target) => `  ${printable(formatFix(fixOf(target, options)))}`);
  const describe = (lead: string, copies: Findings['others']): string[] =>
    copies.length > 0 ? [printable(`${lead} ${formatNames([...new Set(copies.map(({ place }) => place))])}.`)] : [];
  const data = others.filter(({ mayBeData }) => mayBeData);
  const notes = [
    ...describe('These files may contain data, so Rollcall does not change them:', data),
    ...describe(
      'Rollcall cannot connect',
      others.filter((copy) => !data.includes(copy)),
    ),
    ...(isComplete ? [] : ['The search is incomplete.']),
  ];
  return [
    ...(unread.length > 0
      ? ['Rollcall cannot tell which program reads these files. Connect those that are in use:', ...commands]
      : []),
    ...(notes.length > 0 ? wrap(`${notes.join(' ')} On the hub, run \`rollcall secret scan\`.`, view.width) : []),
  ];
}
