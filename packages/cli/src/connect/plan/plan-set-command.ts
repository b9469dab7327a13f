/**
 * Validates and plans `--set-command` for `rollcall service connect`. A set command makes a server that stores a
 * password in its own database accept a new value. It requires a check, the operator's command that tests one value
 * against the server, which alone determines whether the set command has worked. If none of the server's files contains
 * the secret, only the check and its set command are connected.
 */

import { citeCommand } from '@rollcall/core/internal/fixes';
import { secretOf } from '@rollcall/core/issuers';
import { checkNameOf } from '@rollcall/protocol/internal/checks';
import { type AgentSetup, tokenFilesOf } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import { optionKeyOf } from '../../verb.ts';
import type { CheckSubject } from '../find/checks/check-subject.ts';
import type { Options } from '../find/find-unit.ts';
import type { TriedCheck } from '../find/target.ts';
import { readCheckEntries } from '../records/check-entries.ts';
import { checksToken } from '../records/connection.ts';
import { optionsOf, type Plan, type Request } from './plan.ts';
import type { FilesPlan } from './plan-files.ts';
import { refuseCheck } from './plan-secondary.ts';

const NO_FILES: FilesPlan = {
  ...{ kind: 'files', files: [], settings: {}, reconfigured: [] },
  ...{ from: undefined, to: undefined, replaced: [] },
};
/** The options that make no sense for a server that has the secret in none of its files. */
const FILE_FLAGS = ['drain', 'onDemand', 'unwrap', 'reloadUnit', 'reloadPidFile', 'reloadCommand', 'place', 'skip'];

/**
 * Returns the command from `--set-command`, or else that of the existing check, or `undefined` if there is neither.
 * Throws `usage` if the command contains the secret, and `check_unsupported` if the secret is a key or has an issuer.
 */
export async function chooseSetCommand(
  setup: AgentSetup,
  { held, earlier }: CheckSubject,
  options: Options,
): Promise<string | undefined> {
  const command = options.setCommand ?? earlier?.setCommand;
  if (command === undefined) return undefined;
  const { secret, versions, assignment } = held;
  if (versions.some(({ token }) => command.includes(secretOf(token))))
    throw usageError(
      'the set command contains the secret itself',
      'Make the command read the current value from "$OLD_SECRET_FILE" instead.',
    );
  if (assignment.isKey)
    throw refuseCheck(
      `${secret} is a key, which programs read from their files`,
      'Leave out --set-command, and connect each file that contains the key.',
    );
  const { listIssuedSecrets } = await import('@rollcall/agent/internal/checks');
  if ((await listIssuedSecrets(setup.stateDir)).includes(secret))
    throw refuseCheck(
      `${secret} has an issuer`,
      'Leave out --set-command. The issuer sets each new version on the server.',
    );
  return command;
}

/**
 * Returns the known result of an unchanged check that already has a set command, or `undefined` if the check must be
 * run. Such a check is not rerun, because the server may accept no current version after a failed set command, and the
 * operator must still be able to replace that command.
 */
export function findEarlierResult({ earlier }: CheckSubject, { check }: Options): TriedCheck | undefined {
  return earlier?.setCommand !== undefined && earlier.command === check ? { isHealthOnly: false } : undefined;
}

/**
 * Throws `check_unsupported` if the check cannot show whether a set command has worked, if the server has a secondary
 * (a second accepted token), or if a new set command would run immediately.
 */
export function assertVerifiable(subject: CheckSubject, tried: TriedCheck, hasSecondary: boolean): void {
  if (tried.isHealthOnly)
    throw refuseCheck(
      'the check also succeeds with a wrong value, so it cannot show whether the set command has worked',
      'Choose a check that logs in with "$SECRET_FILE". With curl, add -f.',
    );
  if (hasSecondary) throw refuseBothVersions(subject, 'a secondary');
  if (tried.rejectsSentVersion && subject.earlier?.setCommand === undefined)
    throw refuseCheck(
      'the server accepts a different version from the one that this host sends, so the set command would run immediately',
      'Finish the rotation or roll it back, and repeat the command.',
    );
}

/**
 * Returns an empty plan for a server that has the secret in none of its files, and `undefined` for any other program.
 * Throws `usage` if the command has paths or flags that need a file, and `check_unsupported` for `--listen` or if a
 * unit that was connected without a file now has one.
 */
export function planWithoutFiles(subject: CheckSubject, request: Request): FilesPlan | undefined {
  const { sources, connection, held, earlier, unitId = '' } = subject;
  if (sources.length > 0 && earlier?.tokenFiles.length === 0)
    throw refuseCheck(
      `${unitId} is connected without a file`,
      `Run ${citeCommand('service remove', unitId)}, and repeat the command.`,
    );
  if (sources.length > 0 || connection?.secrets.includes(held.secret)) return undefined;
  const { unit, paths } = request.target;
  if (unit === undefined || paths.length > 0)
    throw usageError(
      `${paths.join(' and ')} does not contain ${held.secret}`,
      'Specify the file from which a client reads the secret, or specify only the unit of the server.',
    );
  const options = optionsOf(request);
  if (options.listen !== undefined) throw refuseBothVersions(subject, '--listen');
  const runKeys = request.runFlags.map(optionKeyOf).filter((key) => !['secret', 'state', 'config'].includes(key));
  const stray = [...FILE_FLAGS, ...runKeys].find((key) => key in options);
  const reason = `no file of ${unitId} contains ${held.secret}, so Rollcall connects only its check command`;
  if (stray !== undefined) throw usageError(reason, `Leave out --${stray.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}.`);
  if (options.secret?.join() !== held.secret)
    throw usageError(reason, `Specify only that secret: --secret ${held.secret}.`);
  return NO_FILES;
}

/** Whether a front (a proxy before the server) or a wrapper accepts both versions for the server of this check. */
export function isBehindFront(plan: Plan, check: { readonly name: string; readonly secret: string }): boolean {
  const { listen, secret: [first = check.secret] = [] } = optionsOf(plan.request);
  if (plan.kind === 'wrapper') return checksToken(plan.to) && plan.to.secrets[0] === check.secret;
  const isOfFront = ({ name, secret, run }: ReturnType<typeof tokenFilesOf>[number]): boolean =>
    run === 'proxy' && secret === check.secret && checkNameOf(name) === check.name;
  return (
    (listen !== undefined && first.replace(/^[^=]*=/, '') === check.secret) || tokenFilesOf(plan.setup).some(isOfFront)
  );
}

/** Throws `check_unsupported` if a server with a new or existing set command would be behind a token-checking front. */
export function assertNoFrontWithSetCommand(plan: Plan): void {
  const kept = readCheckEntries(plan.setup).filter(({ config }) => plan.to && config.unit === plan.to.unit);
  for (const { config } of plan.check === undefined ? kept : [plan.check.entry]) {
    const subject = plan.check?.subject ?? { earlier: config };
    if (config.setCommand !== undefined && isBehindFront(plan, config)) throw refuseBothVersions(subject, '--listen');
  }
}

function refuseBothVersions({ earlier }: Pick<CheckSubject, 'earlier'>, what: string): Error {
  return refuseCheck(
    `with ${what}, the server accepts both versions, so it does not need a set command`,
    earlier?.setCommand === undefined
      ? 'Leave out --set-command.'
      : `To drop its set command, run ${citeCommand('service remove', earlier.unit ?? earlier.name)} first.`,
  );
}
