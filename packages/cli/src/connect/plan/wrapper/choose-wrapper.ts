/**
 * Decides whether `rollcall service connect` must give a unit a wrapper, which means starting it through
 * `rollcall run`. Without a wrapper, the unit's command stays unchanged. Each `find` function below returns one reason
 * why the unit needs a wrapper, or `undefined` if that reason does not apply.
 */

import { RollcallError } from '@rollcall/core/errors';
import { readSecrets } from '../../../run/read-options.ts';
import { usesServerKey } from '../../find/tls/server-key.ts';
import type { Connection } from '../../records/connection.ts';
import { readWrapperFlag } from '../../records/earlier-options.ts';
import type { ListLine } from '../list-lines.ts';
import type { UnitSurvey } from '../plan-places.ts';
import { findObstacle } from './evaluate-unit.ts';
import { variableFor } from './secret-values.ts';

interface Choice extends Pick<UnitSurvey, 'unit' | 'options' | 'from' | 'held' | 'files'> {
  /** The lines that connecting will add to the unit's files. */
  readonly lines?: readonly Pick<ListLine, 'path' | 'secret'>[];
}

/** Something that only a wrapper gives the program, and how the operator could do without it. */
interface Need {
  readonly reason: string;
  readonly remedy: string;
}

/** The flags that need a wrapper, by option key. `--tls-key` alone is an exception, which a front supports. */
const FLAGS = { to: '--to', tlsCert: '--tls-cert', tlsKey: '--tls-key', tlsIdentity: '--tls-identity' } as const;

/**
 * Returns the reason why the unit gets a wrapper, or `undefined` if it gets none. A unit that has a wrapper keeps it,
 * unless `--unwrap` is given. With `--unwrap`, throws `unit_needs_wrapper` if the unit cannot do without one.
 */
export function chooseWrapper(choice: Choice): string | undefined {
  const { unit, options, from } = choice;
  const need = findFlag(choice) ?? findPort(choice) ?? findMissingVariable(choice);
  if (options.unwrap) {
    const lost =
      need ??
      (from?.isWrapped
        ? (findLostCheck(choice, from) ?? findLostVariable(choice, from) ?? findMissingList(choice))
        : undefined);
    if (lost !== undefined) throw new RollcallError('unit_needs_wrapper', { reason: lost.reason, hint: lost.remedy });
    return undefined;
  }
  if (need !== undefined) return `${need.reason}. ${need.remedy}`;
  if (from?.isWrapped) return 'it already has one.';
  // The remaining reasons are only benefits, without which the unit works as before. So they apply only to a unit that
  // is not connected yet and can be wrapped.
  if (from !== undefined || findObstacle(unit) !== undefined) return undefined;
  const benefit = findMissingList(choice) ?? findCommandVariable(choice);
  return benefit && `${benefit.reason}. ${benefit.remedy}`;
}

/** Finds a flag that only a wrapper supports. */
function findFlag({ options }: Choice): Need | undefined {
  const hasLoneDrainTimeout =
    options.drainTimeout !== undefined && (options.listen ?? options.hold ?? options.drain) === undefined;
  const given = usesServerKey(options) ? undefined : Object.entries(FLAGS).find(([key]) => key in options);
  const [, flag = hasLoneDrainTimeout ? '--drain-timeout' : undefined] = given ?? [];
  if (flag === '--tls-cert')
    return { reason: `${flag} needs one`, remedy: 'For a server that terminates TLS itself, pass only --tls-key.' };
  return flag && { reason: `${flag} needs one`, remedy: `Without ${flag}, the unit starts as it does now.` };
}

/**
 * Applies to `--unwrap` together with `--listen` or `--hold`. A front needs to know where the program listens without
 * its wrapper, which shows only after the wrapper is removed.
 */
function findPort({ options, from }: Choice): Need | undefined {
  if (!options.unwrap || !from?.isWrapped || (options.listen ?? options.hold) === undefined) return undefined;
  const flag = options.listen ? '--listen' : '--hold';
  return {
    reason: 'its wrapper currently listens on its port',
    remedy: `First connect it with --unwrap and without ${flag}, and then connect it again with ${flag}.`,
  };
}

/** Finds a secret from `--secret` that is in none of the unit's files, or not in the requested variable. */
function findMissingVariable({ unit, options, files }: Choice): Need | undefined {
  for (const { secret, variable } of options.secret ? readSecrets({ ...options, restart: true }) : []) {
    const places = placesOf(files, secret);
    const remedy = 'Otherwise put the secret into an EnvironmentFile of the unit.';
    if (places.length === 0) return { reason: `no file of the unit contains ${secret}`, remedy };
    if (variable !== undefined && !isVariable(unit, places, variable))
      return { reason: `the unit has no variable ${variable} that contains ${secret}`, remedy };
  }
  return undefined;
}

/** Applies if the current wrapper checks the tokens of requests, unless `--drop-token-check` is given. */
function findLostCheck({ unit, options }: Choice, from: Connection): Need | undefined {
  if (options.dropTokenCheck || readWrapperFlag(from, '--listen').length === 0) return undefined;
  return {
    reason: `its wrapper checks the token of each request to ${unit.id}, and may be the only component that does`,
    remedy:
      'If the program checks the token itself, add --drop-token-check. The program then accepts only one version at a time.',
  };
}

/**
 * Finds a secret or variable that only the current wrapper supplies. Ignores a variable that exists only for a
 * placeholder in the arguments, because both disappear together.
 */
function findLostVariable(choice: Choice, from: Connection): Need | undefined {
  const secret = readWrapperFlag(from, '--secret').filter((text) => {
    const [variable, name = ''] = text.split('=');
    return variable !== variableFor({ secret: name, variable: undefined });
  });
  return findMissingVariable({ ...choice, options: { secret } });
}

/** Finds a key whose list variable, which carries its other version, is missing from a file and will not be added. */
function findMissingList({ held, files, lines = [] }: Choice): Need | undefined {
  for (const { secret, assignment } of held) {
    const variable = assignment.list?.variable;
    const lacking = files
      .filter(({ secrets, withList }) => secrets.includes(secret) && !withList.includes(secret))
      .find(({ path }) => !lines.some((line) => line.path === path && line.secret === secret));
    if (variable !== undefined && lacking !== undefined)
      return {
        reason: `the unit has no ${variable} for the other version of ${secret}`,
        remedy: `Otherwise add the line ${variable}= to ${lacking.path}.`,
      };
  }
  return undefined;
}

/** Finds a key that `--reencrypt` and `--verify` need in a variable, but that the unit reads only from a file. */
function findCommandVariable({ unit, options, held, files }: Choice): Need | undefined {
  const keys = held.filter(({ assignment }) => options.verify !== undefined && assignment.isKey);
  const lacking = keys.find(({ secret }) => {
    const places = placesOf(files, secret);
    return places.length > 0 && ![...unit.variables.keys()].some((name) => isVariable(unit, places, name));
  });
  return (
    lacking && {
      reason: `--reencrypt and --verify receive ${lacking.secret} in a variable that the unit does not set`,
      remedy: 'If these commands read the secret from its file instead, add --unwrap.',
    }
  );
}

/** Returns the names of the settings in which the agent will replace this secret. */
export function placesOf(files: UnitSurvey['files'], secret: string): string[] {
  return files.flatMap(({ copies }) =>
    copies.flatMap((copy) => (copy.secret === secret && copy.verdict === 'place' ? copy.name : [])),
  );
}

/**
 * Whether the unit sets `variable`, and one of the settings in `places` is that variable. In a unit file, a setting's
 * name has its section before the variable, so the parts of each name are compared.
 */
export function isVariable({ variables }: Choice['unit'], places: readonly string[], variable: string): boolean {
  return variables.has(variable) && places.some((name) => name.split(/[. ]/).includes(variable));
}
