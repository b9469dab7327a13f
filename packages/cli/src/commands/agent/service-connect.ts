/** `rollcall service connect`: keeps a systemd unit or a file on the current version of its secrets. */

import { resolve } from 'node:path';
import { printable } from '@rollcall/core/wording';
import { readAgentConfig, shellWord } from '@rollcall/protocol';
import { withoutApproval } from '@rollcall/protocol/internal/managed-files';
import { wrap } from '../../output/page.ts';
import type { RunOptions } from '../../run/read-options.ts';
import { type AgentSetup, choiceFlags, readSetup, readStatus } from '../../services/local-agent.ts';
import { assertChoicesUsed, type ManagedFilePlan, manageFile, planManagedFile } from '../../services/managed-files.ts';
import { readSettingFlags, settingFlags } from '../../services/settings.ts';
import { connectUnit, isApplied } from '../../units/change-unit.ts';
import { dropInPathOf, formatSettings } from '../../units/drop-in.ts';
import { dropOldKeyOption, guardFileKeys } from '../../units/guard-keys.ts';
import { needsRestart } from '../../units/judge-unit.ts';
import { findExposed } from '../../units/plan-ports.ts';
import { planUnit, type UnitPlan } from '../../units/plan-unit.ts';
import { isUnitFile, readUnit } from '../../units/read-unit.ts';
import { hasPlaceholder } from '../../units/wrap-command.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, optionKeyOf, type Result, type Verb, yesOption } from '../../verb.ts';
import { runVerb } from './run.ts';

interface ConnectOptions extends RunOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
  readonly dropOldKey?: boolean;
  readonly place?: readonly string[];
  readonly skip?: readonly string[];
}

const descriptions: Readonly<Record<string, string>> = {
  secret: 'NAME or VARIABLE=NAME (default: each secret of this host that the unit or the files have)',
  to: 'loopback address that the program moves to, or {port} if it can run twice (default: a free port)',
  name: 'name of the service (default: that of the unit)',
  restart: 'restart the program when its host switches (default, unless the unit is a job)',
};
const runFlags = runVerb.options
  .filter((option) => !['template', 'acceptFile', 'file', 'grant', 'install'].includes(optionKeyOf(option)))
  .map((option) => ({ ...option, description: descriptions[optionKeyOf(option)] ?? option.description }));
const unitFlags = runFlags.filter((option) => !['secret', 'state', 'config'].includes(optionKeyOf(option)));
const fileFlags = ['reload_unit', 'reload_pid_file', 'reload_command', 'restart_unit'].flatMap(
  (key) => settingFlags[key] ?? [],
);

export const connectVerb: Verb = defineVerb<ConnectOptions>({
  usage: 'connect <unit-or-file...>',
  summary: 'Keep a systemd unit or a file on the current secret',
  details:
    'An argument with a slash is a file, in which the agent replaces the secret only at the places that this command shows. A unit gets a drop-in that starts it with `rollcall run`, and restarts. If it does not stay up, the former unit runs again. `rollcall service remove` undoes either.',
  examples: [
    'rollcall service connect node-daemon /etc/node.env --listen :8080',
    'rollcall service connect web --hold :8000',
    'rollcall service connect worker',
    'rollcall service connect /etc/cron.d/report',
    'rollcall service connect /etc/app/app.conf --reload-unit app.service',
  ],
  options: [
    ...runFlags,
    ...fileFlags,
    { flags: '--place <name>', description: 'also keep this copy in a file up to date', repeats: true },
    { flags: '--skip <name>', description: 'never change this copy in a file', repeats: true },
    { flags: '--force', description: 'also manage a file that git tracks, or replace how it is reloaded' },
    dropOldKeyOption,
    yesOption,
  ],
  run: async (context, args, options) => {
    const paths = [...new Set(args.filter((text) => text.includes('/')).map((text) => resolve(text)))];
    const [unit, ...more] = args.filter((text) => !text.includes('/'));
    if (more.length > 0) throw usageError('connect one unit at a time', 'Write a file with a slash, as in ./app.env.');
    const stray = (unit === undefined ? unitFlags : fileFlags).find((option) => optionKeyOf(option) in options);
    if (stray !== undefined)
      throw usageError(
        `${stray.flags.split(' ')[0]} ${unit === undefined ? 'requires a unit' : 'is for files without a unit'}`,
      );
    if (unit !== undefined && context.io.configFiles.uid !== 0)
      throw usageError('only root can connect a unit', 'Repeat the command with sudo.');
    const setup = await readSetup(context, options);
    // Fails before any change if the agent is not running.
    await readStatus(context, setup.stateDir);
    return unit === undefined
      ? withFiles(context, setup, paths, options)
      : withUnit(context, setup, unit, paths, options);
  },
});

/** Asks nothing, because nothing stops. */
async function withFiles(
  context: Context,
  setup: AgentSetup,
  paths: readonly string[],
  options: ConnectOptions,
): Promise<Result> {
  const { secret: secrets, force, dropOldKey, place, skip, ...rest } = options;
  const settings = readSettingFlags(rest, []);
  if (paths.some(isUnitFile) && settings['reload_command'] === undefined)
    throw usageError(
      'systemd would keep the old secret of a unit file',
      "Connect the unit by its name. For a job, you can add --reload-command '/bin/systemctl daemon-reload' instead.",
    );
  const plans: ManagedFilePlan[] = [];
  for (const path of paths)
    plans.push(await planManagedFile(context, setup, { path, secrets, force, settings, place, skip }));
  assertChoicesUsed(options, plans);
  if (plans.some((plan) => plan.secrets.length === 0))
    throw usageError('--skip leaves a file without a place', 'Leave that file out.');
  const dropIns = plans.flatMap((plan) => plan.dropIns);
  const formerOf = (path: string) => setup.dropIns.find(({ file }) => file === path);
  const changes = dropIns.filter(
    ({ path, text }) => withoutApproval(formerOf(path)?.text ?? '') !== withoutApproval(text),
  );
  if (!force && changes.some(({ path }) => readAgentConfig(formerOf(path), {}).tokenFiles?.[0]?.reload))
    throw usageError(
      'the file already reloads or restarts a program, and can have only one such setting',
      'To replace it, add --force. For several programs, use one --reload-command.',
    );
  await guardFileKeys(context, setup, plans, { dropOldKey });
  const text: string[] = [];
  for (const plan of plans) {
    await manageFile(context, setup, plan);
    text.push(...plan.lines, `Connected ${printable(plan.path)}.`, formatUndo(plan.path, options));
  }
  return { json: { changed: dropIns.length > 0, files: plans.map(fileJson) }, text };
}

async function withUnit(
  context: Context,
  setup: AgentSetup,
  name: string,
  paths: readonly string[],
  options: ConnectOptions,
): Promise<Result> {
  const unit = await readUnit(context, name);
  const { id } = unit;
  const plan = await planUnit(context, setup, { unit, paths, options, flags: runVerb.options });
  const restarts = needsRestart(unit.properties);
  const changed = plan.files.some(({ dropIns }) => dropIns.length > 0) || !(await isApplied(setup, plan, restarts));
  const json = {
    unit: id,
    name: plan.to.name,
    changed,
    restarted: changed && restarts,
    dropIn: dropInPathOf(id),
    secrets: plan.to.secrets,
    files: plan.files.map(fileJson),
  };
  if (!changed) return { json, text: [`${id} is already connected.`] };
  if (!(options.yes && context.global.quiet)) context.io.stderr.write(`${formatPlan(plan).join('\n')}\n`);
  await context.confirm(`Connect ${restarts ? 'and restart ' : ''}${id}?`, options);
  await connectUnit(context, setup, plan, restarts);
  const outcome = restarts ? 'It has restarted, and stays up.' : 'The drop-in is untested until its next start.';
  const waits = !restarts && options.listen ? ['Rotations wait until it has started.'] : [];
  const exposed = (await findExposed(context, plan.to)).flatMap((port) =>
    wrap(
      `Warning: the program now listens at port ${port} on every address. Let it listen on 127.0.0.1, or close that port in your firewall${options.listen ? ' and accept backend_exposed when a rotation asks' : ''}.`,
      context.view.width,
    ),
  );
  return {
    json,
    notes: exposed,
    text: [
      `Connected ${id}. ${outcome}`,
      ...waits,
      'The drop-in has a copy of ExecStart. After a change there, repeat this command.',
      'Do so too after you edit a variable like $ARGS that has the port or a secret.',
      formatUndo(id, options),
    ],
  };
}

function formatPlan({ to, commands, grant, files }: UnitPlan): string[] {
  const settings = formatSettings(commands);
  return [
    `Write ${dropInPathOf(to.unit)}:`,
    ...settings.map((line) => `  ${printable(line)}`),
    `Grant ${to.secrets.join(', ')} to ${grant.owner ?? 'root'}.`,
    ...files.flatMap(({ lines }) => lines),
    ...(settings.some(hasPlaceholder) ? ['Warning: other users of this host can see a secret in the arguments.'] : []),
  ];
}

function fileJson({ path, secrets, copies }: ManagedFilePlan): object {
  return { path, secrets, copies };
}

function formatUndo(target: string, options: ConnectOptions): string {
  return `To undo that: rollcall service remove ${printable(shellWord(target))}${choiceFlags(options)}`;
}
