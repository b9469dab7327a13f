/**
 * Decides which token files (files to which the agent writes a secret), systemd units and check commands belong to the
 * program that an operator pauses or resumes.
 * Each token file has "links": strings such as `unit nginx.service` that identify the file itself, the units that read
 * it, and how it is reloaded. The program consists of everything that is reachable through common links.
 */
import type { TokenFileConfig } from '@rollcall/protocol';
import { type CheckConfig, pauseKeysOf } from '@rollcall/protocol/internal/checks';
import { secondaryFileOf } from '@rollcall/protocol/internal/managed-files';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { isFileArgument, unitIdOf } from '../connect/records/unit-names.ts';

/** The relevant parts of the agent's configuration. */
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
  /** The units that have a front, which is a proxy that holds their requests during a restart. */
  readonly withFront: readonly string[];
  readonly checks: readonly string[];
  /** The keys under which checks without a token file are paused, in place of a file's path. */
  readonly checkKeys: readonly string[];
}

/** Matches the reload command of every file that needs no reload. It must not link those files to one program. */
const NO_RELOAD = /^(?:\/usr)?\/bin\/true$/;

/**
 * Returns the program that `name` identifies, or `undefined` if nothing is connected under that name. A file must be
 * given by its real path. The result includes everything that shares a file or a reload with the program, because the
 * agent could not update one without affecting the other.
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
    (check) =>
      tokenFiles.some((file) => checkUsesFile(check, file)) || (hasNoFile(check) && reached.has(`unit ${check.unit}`)),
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

/**
 * Resolves a file, service or unit name to its canonical name and first link. Returns `undefined` if it is not
 * connected.
 */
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
  // A service from `service add` can have the same name as a unit, and so can the token file of a unit's front.
  const service = tokenFiles.find((one) => one.name === name && (one.run === undefined || !isUnit));
  if (service !== undefined) return { name, link: `file ${service.path}` };
  return isUnit ? { name: unit, link: `unit ${unit}` } : undefined;
}

/** Returns the links of a token file. Two token files with a common link belong to the same program. */
function linksOf(file: TokenFileConfig, { units, checks }: Configured): string[] {
  const readers = [
    ...units.filter(({ files }) => files.includes(file.path)),
    ...checks.filter((check) => checkUsesFile(check, file)),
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

/** Returns whether the check refers to this token file, by its path or by its name and secret. */
function checkUsesFile({ tokenFiles, secret }: CheckConfig, file: TokenFileConfig): boolean {
  return tokenFiles.includes(file.path) || (tokenFiles.includes(file.name) && secret === file.secret);
}
