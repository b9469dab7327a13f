/** Decides which token files, units and checks a pause covers. */
import type { TokenFileConfig } from '@rollcall/protocol';
import { type CheckConfig, pauseKeysOf } from '@rollcall/protocol/internal/checks';
import { secondaryFileOf } from '@rollcall/protocol/internal/managed-files';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { isFileArgument, unitIdOf } from '../connect/records/unit-names.ts';

export interface Configured {
  readonly tokenFiles: readonly TokenFileConfig[];
  readonly units: readonly UnitConfig[];
  readonly checks: readonly CheckConfig[];
}

export interface Program {
  /** The full name of a unit, the path of a file, or the name of a service. */
  readonly name: string;
  readonly tokenFiles: readonly TokenFileConfig[];
  readonly units: readonly string[];
  /** Those of the units that have a front. */
  readonly withFront: readonly string[];
  readonly checks: readonly string[];
  /** Stand for the paths of those checks that have no token file. */
  readonly checkKeys: readonly string[];
}

/** Every file that needs no reload has this command, so it identifies no program. */
const NO_RELOAD = /^(?:\/usr)?\/bin\/true$/;

/**
 * Returns the program that `name` identifies, or `undefined` if nothing is connected under that name. A file must be named
 * by its real path. The result includes everything that shares a file or a reload with the program, because the agent
 * could not update the one without touching the other.
 */
export function findProgram(name: string, configured: Configured): Program | undefined {
  const start = findStart(name, configured);
  if (start === undefined) return undefined;
  const linked = configured.tokenFiles.map((file) => ({ file, links: linksOf(file, configured) }));
  const reached = new Set([start.link]);
  for (const link of reached)
    for (const other of linked.filter(({ links }) => links.includes(link)).flatMap(({ links }) => links))
      reached.add(other);
  const tokenFiles = linked.filter(({ links }) => links.some((link) => reached.has(link))).map(({ file }) => file);
  const checks = configured.checks.filter(
    (check) => tokenFiles.some((file) => isOf(check, file)) || (hasNoFile(check) && reached.has(`unit ${check.unit}`)),
  );
  return {
    name: start.name,
    tokenFiles,
    units: [...reached].flatMap((link) => /^unit (.+)/.exec(link)?.[1] ?? []),
    withFront: configured.units.flatMap(({ unit, front }) => (front && reached.has(`unit ${unit}`) ? unit : [])),
    checks: checks.map((one) => one.name),
    checkKeys: checks.flatMap(pauseKeysOf),
  };
}

function findStart(name: string, configured: Configured): { name: string; link: string } | undefined {
  const { tokenFiles } = configured;
  if (isFileArgument(name)) {
    const file = tokenFiles.find((one) => one.path === name || secondaryFileOf(one) === name);
    return file && { name: file.path, link: `file ${file.path}` };
  }
  const unit = unitIdOf(name);
  const isUnit =
    tokenFiles.some((file) => linksOf(file, configured).includes(`unit ${unit}`)) ||
    configured.checks.some((check) => hasNoFile(check) && check.unit === unit);
  // A service from `service add` may have the name of a unit, and so does the token file of a unit's front.
  const service = tokenFiles.find((one) => one.name === name && (one.run === undefined || !isUnit));
  if (service !== undefined) return { name, link: `file ${service.path}` };
  return isUnit ? { name: unit, link: `unit ${unit}` } : undefined;
}

/** Two token files with a common link belong to the same program. */
function linksOf(file: TokenFileConfig, { units, checks }: Configured): string[] {
  const readers = [
    ...units.filter(({ files }) => files.includes(file.path)),
    ...checks.filter((check) => isOf(check, file)),
  ];
  return [`file ${file.path}`, ...readers.flatMap(({ unit }) => (unit ? `unit ${unit}` : [])), ...linksOfReload(file)];
}

function linksOfReload({ reload }: TokenFileConfig): string[] {
  switch (reload?.by) {
    case 'unit':
      return [`unit ${unitIdOf(reload.unit)}`];
    case 'signal':
      return [`pid file ${reload.pidFile}`];
    case 'haproxy':
      return [`socket ${reload.socket}`];
    case 'command':
      return NO_RELOAD.test(reload.command.join(' ')) ? [] : [`command ${JSON.stringify(reload.command)}`];
    default:
      return [];
  }
}

function hasNoFile({ tokenFiles }: CheckConfig): boolean {
  return tokenFiles.length === 0;
}

function isOf({ tokenFiles, secret }: CheckConfig, file: TokenFileConfig): boolean {
  return tokenFiles.includes(file.path) || (tokenFiles.includes(file.name) && secret === file.secret);
}
