/**
 * Sanitizes the properties that `systemctl --user show` reports for a user unit, a service under a user's own systemd
 * instance. The user can replace that instance and so control every answer, which makes the properties untrusted input.
 */
import type { Properties } from './unit-kind.ts';
import { type Account, formatUserUnit, parseUserControlGroup } from './user-unit.ts';

const WORD = /^[a-z-]{1,40}$/;
const NUMBER = /^\d{1,20}$/;
const TIME = /^[\w :.+-]{1,60}$/;
/** Accepts any value. Code that opens a path from such a property must do so with the user's own permissions. */
const ANY = /^/;

const withForm = (form: RegExp, keys: string): [string, RegExp][] => keys.split(' ').map((key) => [key, form]);
/** The properties that are kept, each with the pattern that its value must match. */
const FORMS: ReadonlyMap<string, RegExp> = new Map([
  ...withForm(WORD, 'LoadState ActiveState SubState Type Restart RemainAfterExit KillMode CanReload NeedDaemonReload'),
  ...withForm(WORD, 'RefuseManualStart RefuseManualStop Transient Result ReloadResult UnitFileState'),
  ...withForm(NUMBER, 'Job MainPID NRestarts ExecMainCode ExecMainStatus'),
  ...withForm(NUMBER, 'ActiveEnterTimestampMonotonic InactiveExitTimestampMonotonic'),
  ...withForm(TIME, 'ActiveEnterTimestamp InactiveExitTimestamp TimeoutStartUSec TimeoutStopUSec'),
  ...withForm(ANY, 'FragmentPath DropInPaths SourcePath EnvironmentFiles Environment WorkingDirectory TriggeredBy'),
  ...withForm(ANY, 'RequiredBy RequisiteOf BoundBy ConsistsOf ExecStart ExecReload'),
  ['InvocationID', /^[\da-f]{32}$/],
]);

/**
 * Returns the properties of the user's service `name` as if it were a system unit that runs as this user. It keeps only
 * the properties that Rollcall needs and whose values have the expected form. `ControlGroup` is kept only if it belongs
 * to that service of that user.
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

/** Returns substitute properties for a user unit whose systemd is not running. They describe a stopped unit. */
export function stoppedUserProperties(unit: string): Properties {
  return { Id: unit, LoadState: MANAGER_STOPPED, ActiveState: 'inactive', SubState: 'dead', Type: 'simple' };
}
