/**
 * Extracts the names that the commands in a remedy need, such as the host, unit and file, from a finding (a blocker of
 * a rotation, an unverified item, or an error). Together those names are the `Subject` of the remedy. Many are parsed
 * from `place`, the text in which a finding describes its location. The file also builds the remedies whose commands
 * depend on that text.
 */
import type { Subject } from '../remedies/fill.ts';
import { type Advice, type Placeholder, type Remedy, repair } from '../remedies/remedy.ts';
import { connect, FILE as FILE_NAME, option, SCAN, UNIT as UNIT_NAME } from '../remedies/steps.ts';
import { nameLastCall } from '../rotation/evidence/last-call.ts';
import { systemctlWords } from '../units/user-unit.ts';
import { agentOf, type Problem } from './problem.ts';

interface Finding {
  readonly code: string;
  readonly place?: string | undefined;
  readonly path?: string | undefined;
}

interface Program {
  readonly unit?: string | undefined;
  readonly file?: string | undefined;
}

// These names come from hosts and end up in shell commands, so only plain names match. None of them can be a flag or
// close a quote.
const UNIT = String.raw`compose:\w[\w-]*/\w[\w.-]*|(?:user:\w[\w@.-]*:)?\w[\w@.-]*\.service`;
const FILE = String.raw`/[\w./@+-]+`;

/** The form of `place` for each code, as the hub and the agent write it. Other codes use `OF_CAUSE`. */
const PLACES: ReadonlyMap<string, RegExp> = new Map([
  ['reader_unconnected', new RegExp(`^(?<unit>${UNIT})(?:, from (?<file>${FILE}))?$`)],
  ['edit_pending', new RegExp(`^(?<unit>${UNIT}) \\(`)],
  ['file_reverted', new RegExp(`^(?<file>${FILE})$`)],
  ['file_copy_undecided', new RegExp(`^(?<file>${FILE}), line [\\d, ]+$`)],
]);
const OF_CAUSE = new RegExp(`^(?<unit>${UNIT}): `);
const ONLY_FILE = new RegExp(`^${FILE}$`);
const SOME_UNIT = new RegExp(`(?:^|, )(?:${UNIT})(?:,| and |$)`);

/** Paths that must not be suggested to `service connect`: a unit's own files, and a Postfix map or its source. */
const NOT_AN_ARGUMENT = /^\/run\/|\/systemd\/|\/postfix/;

/** Returns the names for a problem's commands. A name is `undefined` if the problem has none, or several. */
export function subjectOf(problem: Problem, secret: string): Subject {
  const { code, names, place, waitsFor, tokenFile } = problem;
  const host = onlyHostOf(problem, secret);
  const participant = names.length === 1 ? names[0] : undefined;
  return {
    ...subjectOfCause(problem),
    secret,
    code,
    host,
    awaitedHost: waitsFor,
    callerHost: problem.address === undefined ? undefined : place,
    participant,
    hostAndPlace: host === undefined || place === undefined ? undefined : `${host}:${place}`,
    lastCall: nameLastCall(problem),
    // The name of a managed file is generated, so commands use its path.
    serviceName: problem.path ?? participant?.split('/')[1] ?? tokenFile,
  };
}

/** Returns the names in the details of an error that an agent has reported. */
export function subjectOfCause(finding: Finding): Subject {
  const { unit, file } = programOf(finding);
  const composeService = unit?.startsWith('compose:') ? unit.split('/')[1] : undefined;
  return { place: finding.place, unit, file, unitOrFile: unit ?? file, composeService };
}

/** Returns the host of a problem, or `undefined` if it affects none or several. */
export function onlyHostOf({ names }: Problem, secret: string): string | undefined {
  const [host, ...others] = new Set(names.map((who) => agentOf(who, secret)));
  return others.length === 0 ? host : undefined;
}

/** Returns the unit and the file that a finding mentions, if any. */
function programOf({ code, place = '', path = '' }: Finding): Program {
  return { ...(ONLY_FILE.test(path) && { file: path }), ...(PLACES.get(code) ?? OF_CAUSE).exec(place)?.groups };
}

/**
 * Returns the remedy for `reader_unconnected`, which reports programs that use the secret but are not connected to
 * Rollcall. Returns `undefined` if none of them is a systemd unit or a Compose service.
 */
export function remedyOfReaders(finding: Finding): Remedy | undefined {
  const { unit, file } = programOf(finding);
  const connectWith = (...args: readonly Placeholder[]): Remedy =>
    repair(
      'input',
    )`Run ${connect(...args)} in a terminal on {host}. If a program does not use the secret, dismiss its copy.`;
  if (unit === undefined || NOT_AN_ARGUMENT.test(file ?? ''))
    return SOME_UNIT.test(finding.place ?? '')
      ? repair(
          'input',
        )`${connectWith().text} If that command does not list the program, ${option(SCAN)} prints the command that connects it.`
      : undefined;
  // The command finds the files of a Compose project itself.
  return file === undefined || unit.startsWith('compose:') ? connectWith(UNIT_NAME) : connectWith(UNIT_NAME, FILE_NAME);
}

/** Returns the shell command that restarts a unit or Compose service, so that it loads a pending configuration edit. */
export function formatRestart(finding: Finding): string {
  const { unit = 'UNIT' } = programOf(finding);
  const [, project, service] = /^compose:(.+)\/(.+)/.exec(unit) ?? [];
  if (project !== undefined) return `docker compose -p ${project} restart ${service}`;
  const actions = finding.place?.includes('(its unit file,') ? ['daemon-reload', 'restart'] : ['restart'];
  return actions.map((action) => systemctlWords(action, unit).join(' ')).join(' && ');
}

const MISPLACED = /^(port \d+), in ((?:the|a) [A-Za-z -]+)$/;
/**
 * The flag for each part of a request in which a token was found. The values are placeholders, because a front
 * (Rollcall's proxy for a server) can report the name of a header, but not of a parameter, cookie or user.
 */
const FLAGS: ReadonlyMap<string, string> = new Map([
  ['the query', '--query-parameter NAME'],
  ['the header cookie', '--cookie NAME'],
  ['a basic password', '--basic-user USER'],
  ['a header', '--header NAME'],
]);

/**
 * Returns the advice for a token that a caller sends in a part of the request that Rollcall does not check. Returns
 * `undefined` if the host did not report which part. The advice contains only the flag to add, and no complete command,
 * because the hub does not know the front's other flags.
 */
export function adviceOfMisplaced(place: string = ''): Advice | undefined {
  const [, port = '', where] = MISPLACED.exec(place) ?? [];
  if (where === undefined) return undefined;
  const sentence = `A caller of ${port} sends a valid token in ${where}, where Rollcall does not check or replace it.`;
  const header = /^the header ([A-Za-z][A-Za-z-]*)$/.exec(where)?.[1];
  const flag = FLAGS.get(where.toLowerCase()) ?? (header && `--header ${header}`);
  if (flag === undefined)
    return [
      sentence,
      repair(
        'program',
      )`No flag supports a token in that part of a request. Make the caller send the token in a header.`,
    ];
  const note = 'Any such flag replaces the default, `--header X-Node-Token`.';
  return [
    sentence,
    repair('input')`On {host}, repeat the command that connected ${port}, and add \`${flag}\`. ${note}`,
  ];
}
