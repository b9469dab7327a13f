/**
 * `rollcall rotation start`, which asks the hub to start or schedule the rotation of one or more secrets. The hub runs
 * the rotation, and the command does not wait for it. `rollcall disable` shares the options and `startRotation`,
 * because the hub phases out an auth method with the same phases.
 */

import { adviseDeclaring, adviseExpiry, adviseFormat } from '@rollcall/core/internal/declaring';
import { versionRulesOf } from '@rollcall/core/internal/kind-profiles';
import { parseExcluded, parseSecretName } from '@rollcall/core/keys';
import { judgePhase } from '@rollcall/core/wording';
import { routes, type StartRotationAnswer, type StartRotationBody } from '@rollcall/protocol';
import { readCredentialFile } from '../../credentials/credential-file.ts';
import { timeOption } from '../../input/time-option.ts';
import { formatOpenAccess } from '../../output/compromise.ts';
import { formatIssuerNotes } from '../../output/issuer.ts';
import { formatFields, type View, wrap } from '../../output/page.ts';
import { formatVerifierToReview } from '../../output/restore.ts';
import { formatReturnWarning, formatRotation, isDisabling, titleOf } from '../../output/rotation.ts';
import { formatStop, formatUnverifiedCodes, formatWarnings } from '../../output/verdict.ts';
import { isDialog } from '../../questions/ask.ts';
import { warn } from '../../questions/confirm-change.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Result, type Verb, type VerbOptions, yesOption } from '../../verb.ts';
import { attempt, joinOutcomes, type Outcome } from '../each-in-turn.ts';
import { askBeforeStart } from './ask-before-start.ts';
import { excludeOption, overwriteOption, withAttacker, withRotationHints } from './rotation-results.ts';
import { type ScheduleOptions, scheduleOption, scheduleRotations } from './rotation-schedule.ts';

export interface StartOptions {
  readonly reason?: 'planned' | 'leak';
  readonly exclude?: readonly string[];
  readonly deadline?: string;
  readonly auto?: string | true;
  readonly batch?: string;
  readonly overwrite?: boolean;
  readonly valueFile?: string;
}

export const reasonOption: VerbOptions = {
  flags: '--reason <reason>',
  description: 'reason for the rotation (default: planned)',
  choices: ['planned', 'leak'],
};

export const deadlineOption: VerbOptions = {
  flags: '--deadline <time>',
  description: 'with --reason leak: when verifiers stop accepting the old version',
};

export const autoOption: VerbOptions = {
  flags: '--auto [mode]',
  description: 'advance automatically; wait for you before the disable phase, unless the mode is all',
  choices: ['to_disable', 'all'],
};

type CommandOptions = StartOptions &
  ScheduleOptions & { readonly yes?: boolean; readonly ask?: boolean; readonly expires?: string };

export const start: Verb = defineVerb<CommandOptions>({
  usage: 'start <secret...>',
  summary: 'Create and roll out a new version of a secret',
  details:
    'With several names, starts a separate rotation for each secret. If the hub refuses one of them, the others still start. With --reason leak, if the hub will send the new token to any verifier URLs, lists them and asks for confirmation.',
  examples: [
    'rollcall rotation start master',
    'rollcall rotation start master --exclude agent-9 agent-12',
    'rollcall rotation start master --reason leak --deadline 2h',
    'rollcall rotation start fleet-token --auto --batch 10',
    "rollcall rotation start fleet-token --auto all --schedule '0 9 1 * *'",
    'rollcall rotation start shop-db shop-token shop-key --auto all --ask',
    'rollcall rotation start mail-key --value-file new-key',
  ],
  options: [
    reasonOption,
    excludeOption,
    { ...deadlineOption, description: `${deadlineOption.description} (required, except for master: 7d)` },
    { ...autoOption, description: `for a shared token: ${autoOption.description}` },
    {
      flags: '--batch <n>',
      description: 'for a shared token: how many callers switch at a time (default: 1, 2, 4, up to a quarter)',
    },
    scheduleOption,
    {
      flags: '--value-file <file>',
      description: 'file with the new value, if you created it yourself; - for standard input',
    },
    { flags: '--expires <date>', description: 'with --value-file: when that version expires, or never' },
    {
      flags: '--ask',
      description: 'with --auto all, on a terminal: before the start, ask about each risk that would stop the rotation',
    },
    overwriteOption,
    yesOption,
  ],
  run: async (context, names, options) => {
    if (names.includes('master') && (options.auto !== undefined || options.batch !== undefined))
      throw usageError(
        '--auto and --batch apply only to shared tokens',
        'Remove these options. Hosts switch to a new master key automatically.',
      );
    const [first = '', ...others] = new Set(names.map(parseSecretName));
    if (options.expires !== undefined && options.valueFile === undefined)
      throw usageError('--expires requires --value-file');
    if (others.length > 0) {
      if (options.valueFile !== undefined) throw usageError('--value-file cannot be used with several secrets');
      // Look up every name first, so that no rotation starts if one name is misspelled.
      for (const name of [first, ...others]) await context.hub().call(routes.showSecret, { params: { name } });
    }
    if (options.ask && isDialog(context) && isMeantToFinish(options))
      await askBeforeStart(context, [first, ...others], options.exclude?.map(parseExcluded) ?? []);
    if (others.length === 0) return startOne(context, first, options);
    const outcomes: Outcome[] = [];
    for (const name of [first, ...others]) outcomes.push(await attempt(name, () => startOne(context, name, options)));
    return joinOutcomes(context, 'secret', outcomes);
  },
});

/**
 * Whether the options ask for a planned rotation that starts now and finishes without an operator. `--ask` applies only
 * then. In particular, its questions must not delay a rotation after a leak.
 */
function isMeantToFinish({ auto, reason, deadline, schedule }: CommandOptions): boolean {
  return auto === 'all' && reason !== 'leak' && (deadline ?? schedule) === undefined;
}

/** Schedules or starts the rotation of one secret. With `--value-file`, that file supplies the new version. */
async function startOne(context: Context, secret: string, options: CommandOptions): Promise<Result> {
  const { expires } = options;
  if (options.schedule !== undefined) return scheduleRotations(context, secret, options, start.options);
  if (options.reason === 'leak' && versionRulesOf(secret).isShared) await confirmVerifiers(context, secret, options);
  if (options.valueFile === undefined) return startRotation(context, secret, options);
  const value = await readCredentialFile(context, options.valueFile);
  return startRotation(context, secret, options, ({ secret: _name, ...body }) =>
    context.hub().call(routes.addVersion, {
      params: { name: secret },
      body: { ...body, value, ...(expires !== undefined && { expires }) },
    }),
  );
}

/**
 * Lists the secret's verifier URLs, if it has any, and asks for confirmation. The hub's probes send the new token to
 * each of these URLs, and an attacker who had admin access may have added one.
 */
async function confirmVerifiers(context: Context, secret: string, options: { readonly yes?: boolean }): Promise<void> {
  const { verifiers } = await context.hub().call(routes.listVerifiers, { params: { name: secret } });
  if (verifiers.length === 0) return;
  context.progress('The hub will send the new token to these URLs. First remove any that you do not trust:');
  for (const line of verifiers.flatMap((verifier) => formatVerifierToReview(secret, verifier))) context.progress(line);
  await context.confirm(`Start the rotation of ${secret}?`, options);
}

/**
 * Starts a rotation, prints its warnings on standard error, and returns its status as the command's result. `send`
 * makes the request, and a caller overrides it to supply the new value. Throws `usage` for `--deadline` without
 * `--reason leak`, and passes on the hub's refusals.
 */
export async function startRotation(
  context: Context,
  secret: string,
  { reason, exclude, deadline, auto, batch, overwrite, valueFile }: StartOptions,
  send = (body: StartRotationBody): Promise<StartRotationAnswer> => context.hub().call(routes.startRotation, { body }),
): Promise<Result> {
  if (deadline !== undefined && reason !== 'leak')
    throw usageError('--deadline requires --reason leak', 'Remove --deadline, or add --reason leak.');
  const body: StartRotationBody = {
    secret,
    ...(reason === undefined ? {} : { reason }),
    ...(exclude === undefined ? {} : { exclude: exclude.map(parseExcluded) }),
    ...(deadline === undefined ? {} : { deadline: await timeOption('--deadline', deadline, context.hubTimeMs) }),
    ...(auto === undefined ? {} : { auto: auto === 'all' ? 'all' : 'to_disable' }),
    ...(batch === undefined ? {} : { batch: wholeNumber('--batch', batch, 1) }),
    ...(overwrite === undefined ? {} : { overwrite }),
  };
  const status = await withRotationHints(secret, () => send(body));
  const { view } = context;
  warnOfUndeclared(context, status, valueFile === undefined);
  // On standard error, so that it also reaches the log of a script that parses or drops the output.
  for (const line of [...formatOpenAccess(status.openAccess, view), ...formatStop(status, view)])
    context.progress(line);
  const superseded = formatSuperseded(status, view);
  if (status.rotation.reason === 'leak')
    return withAttacker(context, status, [...superseded, ...formatRotation(status, view)]);
  const leak = reason === 'leak' ? [...wrap(LEAKED_KEY, view.width).map(view.style.warn), ''] : [];
  return { json: status, text: [...leak, ...superseded, ...formatStarted(status, view)] };
}

/**
 * Warns if the hub lacks facts that the operator should declare: the format of a generated value, the expiry date of
 * the new version, or whether the secret is a key. Never suggests a rollback after a leak.
 */
function warnOfUndeclared(
  context: Context,
  { rotation: { secret, reason }, likelyUse, formatRisk, expires }: StartRotationAnswer,
  isGenerated: boolean,
): void {
  const rollbackAdvice = `first run \`rollcall rotation rollback ${secret} --reason TEXT\`.`;
  if (formatRisk !== undefined && isGenerated)
    warn(
      context,
      adviseFormat(secret, formatRisk) + (reason === 'leak' ? '' : ` For this rotation, ${rollbackAdvice}`),
    );
  if (expires === 'unknown') warn(context, `the new version has no expiry date. ${adviseExpiry(secret)}`);
  if (likelyUse === undefined) return;
  const stop = ` If it is a key, ${rollbackAdvice}`;
  warn(context, adviseDeclaring(secret, likelyUse) + (reason === 'leak' ? '' : stop));
}

/** Shown if `--reason leak` starts a planned rotation, which happens only for an encryption key. */
const LEAKED_KEY =
  'This key encrypts data, so it gets a planned rotation without a deadline. Programs keep the leaked version until the data is re-encrypted. The leaked version can still decrypt backups and stolen copies.';

/** Formats a rotation that has just started. Omits the blockers, because at that point every host is a blocker. */
function formatStarted(status: StartRotationAnswer, view: View): string[] {
  const { rotation, willStop } = status;
  const { secret, terms } = rotation;
  const what = isDisabling(rotation) ? 'the auth method' : 'the old version';
  const auto = `The rotation advances automatically, then waits for you before it disables ${what}.`;
  return [
    view.style.bold(`${titleOf(rotation)}: ${rotation.phase}`),
    ...formatFields(formatIssuerNotes(status, view), view),
    ...(terms?.auto === 'to_disable' && willStop === undefined ? wrap(auto, view.width) : []),
    // If the rotation will stop, `formatStop` has already listed the items that cause it.
    ...formatUnverifiedCodes(willStop ? [] : judgePhase(status).unverified, secret, view),
    ...formatWarnings(status.unverified, secret, view),
    'To see its progress:',
    `  rollcall rotation status ${secret}`,
    ...formatReturnWarning({ rotation }, view),
  ];
}

/** Returns a warning if the new rotation has superseded an unfinished one, because that may be a mistake. */
function formatSuperseded({ rotation, superseded }: StartRotationAnswer, view: View): string[] {
  if (superseded === undefined) return [];
  const what = rotation.secret === 'master' || rotation.reason === 'leak' ? 'rotation' : 'rehearsal';
  const warning = `This rotation supersedes the unfinished ${what} ${superseded} of ${rotation.secret}.`;
  return [...wrap(warning, view.width).map(view.style.warn), ''];
}
