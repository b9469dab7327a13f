/** Limits what Rollcall believes about a user unit. The user can replace their systemd, and so chooses every answer. */
import type { Properties } from './unit-kind.ts';
import { type Account, formatUserUnit, parseUserControlGroup } from './user-unit.ts';

const WORD = /^[a-z-]{1,40}$/;
const NUMBER = /^\d{1,20}$/;
const TIME = /^[\w :.+-]{1,60}$/;
/** Whoever opens such a path must apply the user's own permissions. */
const ANY = /^/;

const withForm = (form: RegExp, keys: string): [string, RegExp][] => keys.split(' ').map((key) => [key, form]);
const FORMS: ReadonlyMap<string, RegExp> = new Map([
  ...withForm(WORD, 'LoadState ActiveState SubState Type Restart RemainAfterExit KillMode CanReload NeedDaemonReload'),
  ...withForm(WORD, 'RefuseManualStart RefuseManualStop Transient Result ReloadResult UnitFileState'),
  ...withForm(NUMBER, 'Job MainPID NRestarts ExecMainCode ExecMainStatus'),
  ...withForm(NUMBER, 'ActiveEnterTimestampMonotonic InactiveExitTimestampMonotonic'),
  ...withForm(TIME, 'ActiveEnterTimestamp InactiveExitTimestamp TimeoutStartUSec TimeoutStopUSec'),
  ...withForm(ANY, 'FragmentPath DropInPaths SourcePath EnvironmentFiles Environment WorkingDirectory TriggeredBy'),
  ...withForm(ANY, 'RequiredBy RequisiteOf BoundBy ConsistsOf'),
  ['InvocationID', /^[\da-f]{32}$/],
]);

/**
 * Returns the properties of the user's service `name` as those of a system unit that runs as this user. It keeps only
 * the properties that Rollcall needs and that have their usual form, and only a control group of that service.
 */
export function restrictUserProperties(shown: Properties, owner: Account, name: string): Properties {
  const { Id = name, ControlGroup = '' } = shown;
  const group = parseUserControlGroup(ControlGroup);
  const isOwnGroup = group?.uid === owner.uid && ControlGroup.endsWith(`/${Id}`) && !ControlGroup.includes('/../');
  return {
    ...Object.fromEntries(Object.entries(shown).filter(([key, text]) => FORMS.get(key)?.test(text))),
    ...(isOwnGroup && { ControlGroup }),
    Id: formatUserUnit(owner, Id) ?? formatUserUnit(owner, name) ?? '',
    User: String(owner.uid),
  };
}

/** The `LoadState` of a user unit while its systemd is not running. */
export const MANAGER_STOPPED = 'user manager stopped';

/** Returns the properties of a user unit whose systemd is not running. It counts as stopped. */
export function stoppedUserProperties(unit: string): Properties {
  return { Id: unit, LoadState: MANAGER_STOPPED, ActiveState: 'inactive', SubState: 'dead', Type: 'simple' };
}
