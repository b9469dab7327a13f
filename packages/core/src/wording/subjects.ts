/** Reads the unit and the file of a finding. Hosts choose both, so only plain names count: none is a flag or ends a quote. */
import { systemctlWords } from '../units/user-unit.ts';
import { type Advice, connectStep, type Remedy } from './steps.ts';

interface Finding {
  readonly code: string;
  readonly place?: string | undefined;
  readonly path?: string | undefined;
}

interface Subject {
  readonly unit?: string | undefined;
  readonly file?: string | undefined;
}

const UNIT = String.raw`compose:\w[\w-]*/\w[\w.-]*|(?:user:\w[\w@.-]*:)?\w[\w@.-]*\.service`;
const FILE = String.raw`/[\w./@+-]+`;

/** The forms in which the hub and the agent write `place`. */
const PLACES: ReadonlyMap<string, RegExp> = new Map([
  ['reader_unconnected', new RegExp(`^(?<unit>${UNIT})(?:, from (?<file>${FILE}))?$`)],
  ['edit_pending', new RegExp(`^(?<unit>${UNIT}) \\(`)],
  ['file_reverted', new RegExp(`^(?<file>${FILE})$`)],
  ['file_copy_undecided', new RegExp(`^(?<file>${FILE}), line [\\d, ]+$`)],
]);
const OF_CAUSE = new RegExp(`^(?<unit>${UNIT}): `);
const ONLY_FILE = new RegExp(`^${FILE}$`);
const SOME_UNIT = new RegExp(`(?:^|, )(?:${UNIT})(?:,| and |$)`);

/** The command must not name a unit's own files, or a map and its source. */
const NOT_AN_ARGUMENT = /^\/run\/|\/systemd\/|\/postfix/;

export function subjectOf({ code, place = '', path = '' }: Finding): Subject {
  return { ...(ONLY_FILE.test(path) && { file: path }), ...(PLACES.get(code) ?? OF_CAUSE).exec(place)?.groups };
}

/** `undefined` if no reader is a unit or a Compose service. */
export function remedyOfReaders(finding: Finding): Remedy | undefined {
  const { unit, file } = subjectOf(finding);
  const text = 'Run {next} on a terminal of {host}. If a program does not use the secret, dismiss its copy.';
  if (unit === undefined || NOT_AN_ARGUMENT.test(file ?? ''))
    return SOME_UNIT.test(finding.place ?? '') ? [text, connectStep()] : undefined;
  // The command finds the files of a Compose project itself.
  return [text, file === undefined || unit.startsWith('compose:') ? connectStep('UNIT') : connectStep('UNIT', 'FILE')];
}

/** The command that makes a unit load its pending edit. */
export function formatRestart(finding: Finding): string {
  const { unit = 'UNIT' } = subjectOf(finding);
  const [, project, service] = /^compose:(.+)\/(.+)/.exec(unit) ?? [];
  if (project !== undefined) return `docker compose -p ${project} restart ${service}`;
  const actions = finding.place?.includes('(its unit file,') ? ['daemon-reload', 'restart'] : ['restart'];
  return actions.map((action) => systemctlWords(action, unit).join(' ')).join(' && ');
}

const MISPLACED = /^(port \d+), in ((?:the|a) [A-Za-z -]+)$/;
/** A front reports the name of a header, but of no parameter, cookie or user. */
const FLAGS: ReadonlyMap<string, string> = new Map([
  ['the query', '--query-parameter NAME'],
  ['the header cookie', '--cookie NAME'],
  ['a basic password', '--basic-user USER'],
  ['a header', '--header NAME'],
]);

/** `undefined` if the host does not say where the token was. The hub lacks the front's other flags, so there is no whole command. */
export function adviceOfMisplaced({ place = '' }: Finding): Advice | undefined {
  const [, port, where] = MISPLACED.exec(place) ?? [];
  if (where === undefined) return undefined;
  const sentence = `A caller of ${port} sends a valid token in ${where}, where Rollcall does not check or replace it.`;
  const header = /^the header ([A-Za-z][A-Za-z-]*)$/.exec(where)?.[1];
  const flag = FLAGS.get(where.toLowerCase()) ?? (header && `--header ${header}`);
  if (flag === undefined) return [sentence, 'No flag covers that place. Make the caller send the token in a header.'];
  const note = 'Any such flag replaces the default, `--header X-Node-Token`.';
  return [sentence, `On {host}, repeat the command that connected ${port}, and add \`${flag}\`. ${note}`];
}
