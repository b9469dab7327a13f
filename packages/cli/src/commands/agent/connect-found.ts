/** `rollcall service connect` without a name: the agent searches its host, and the command proposes each program that it has found. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import { formatNames, wrap } from '../../output/page.ts';
import { type Findings, groupFindings } from '../../programs/group-findings.ts';
import { fixOf, type Target } from '../../programs/target.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { readHeldSecrets } from '../../services/managed-files.ts';
import type { Context, Result } from '../../verb.ts';
import type { Outcome } from '../each-in-turn.ts';
import type { Options } from './connect-output.ts';
import { connectSeveral, refuse } from './connect-several.ts';
import { hintOfWrapper, type Prepared, prepare, withFront } from './connect-target.ts';

export async function connectFound(context: Context, setup: AgentSetup, options: Options): Promise<Result> {
  if ((await readHeldSecrets(context, setup)).length === 0)
    throw new RollcallError('scan_incomplete', {
      hint: 'This host has no secret to search for. On the hub, run `rollcall secret assign NAME HOST`.',
    });
  context.progress('Searching this host.');
  const { copies, isComplete } = await (await import('@rollcall/agent/internal/readers')).askSearch(setup.stateDir);
  const findings = groupFindings(copies);
  const [prepared, refused]: [Prepared[], Outcome[]] = [[], []];
  for (const program of findings.programs)
    await propose(context, setup, program, options).then(
      (one) => prepared.push(one),
      (failure: unknown) => {
        if (!isRollcallError(failure)) throw failure;
        refused.push(refuse(program, failure, options));
      },
    );
  refused.push(...listDaemons(findings));
  const result = await connectSeveral(context, setup, prepared, refused, options);
  const rest = describeRest(context, findings, isComplete, options);
  const none = isComplete ? 'Each program that the search finds is connected.' : 'The search has found no program.';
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

/** Never proposes a wrapper, because that changes how the program runs. */
async function propose(context: Context, setup: AgentSetup, target: Target, options: Options): Promise<Prepared> {
  const connecting = await prepare(context, setup, target, options, hintOfWrapper(target, options));
  return withFront(context, setup, { target, connecting }, options);
}

/** Those that keep running with their copy, and are no unit. */
function listDaemons({ others }: Findings): Outcome[] {
  const found = others.flatMap(({ secret, readers = [] }) =>
    readers.flatMap(({ kind, name, isUnconnected }) =>
      isUnconnected && kind !== 'unit' && kind !== 'unwrappable' ? { name, secret } : [],
    ),
  );
  return [...new Map(found.map(({ name, secret }) => [name, secret]))].map(([name, secret]) => {
    const hint = `On the hub, run \`${formatFix({ command: 'secret scan', args: [secret] })}\` for the next step.`;
    return { name, failure: new RollcallError('copies_found', { hint }) };
  });
}

function describeRest(
  { view }: Context,
  { unread, others }: Findings,
  isComplete: boolean,
  options: Options,
): string[] {
  const commands = unread.map((target) => `  ${printable(formatFix(fixOf(target, options)))}`);
  const ofOthers = printable(`Rollcall cannot connect ${formatNames([...new Set(others.map(({ place }) => place))])}.`);
  const notes = [...(others.length > 0 ? [ofOthers] : []), ...(isComplete ? [] : ['The search is incomplete.'])];
  return [
    ...(unread.length > 0
      ? ['No running program reads these files. Connect each that a job or script reads:', ...commands]
      : []),
    ...(notes.length > 0 ? wrap(`${notes.join(' ')} On the hub, run \`rollcall secret scan\`.`, view.width) : []),
  ];
}
