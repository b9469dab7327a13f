/**
 * Names, paths and commands for user units, which are services under a user's own systemd instance (`systemctl
 * --user`).
 *
 * Rollcall calls such a unit `user:USER:NAME.service`. That name contains no slash, so commands do not mistake it for a
 * file, and hubs of release 0.6 accept it as a unit name.
 */

export interface UserUnit {
  /** The user's name, or the numeric id if the name is too long or contains unsupported characters. */
  readonly user: string;
  /** The name of the service, as `systemctl --user` expects it. */
  readonly name: string;
}

/** An entry of passwd(5). */
export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
}

const USER = /^\w[\w.@-]{0,63}$/;
const UNIT = /^user:(\w[\w.@-]{0,63}):(\w[\w:.@\\-]{0,170}\.service)$/;
const CONTROL_GROUP = /^(?:\/[^/\n]+\.slice)+\/user@(\d+)\.service(?:\/[^/\n]+\.slice)*\/([^/\n]+\.service)(?=\/|$)/;

/** Returns the user and the service of a user unit, or `undefined` for any other name. */
export function parseUserUnit(unit: string): UserUnit | undefined {
  const [, user, name] = UNIT.exec(unit) ?? [];
  return user && name ? { user, name } : undefined;
}

/** Returns whether the name is that of a user unit. */
export function isUserUnit(unit: string): boolean {
  return UNIT.test(unit);
}

/**
 * Returns Rollcall's name for a service of this user, or `undefined` if the service's name is too long, contains
 * unsupported characters or does not end in `.service`.
 */
export function formatUserUnit({ name: user, uid }: Pick<Account, 'name' | 'uid'>, name: string): string | undefined {
  const unit = `user:${USER.test(user) ? user : uid}:${name}`;
  return isUserUnit(unit) ? unit : undefined;
}

/** Returns the name by which systemd knows a unit: without `user:USER:` for a user unit, and otherwise unchanged. */
export function localNameOf(unit: string): string {
  return parseUserUnit(unit)?.name ?? unit;
}

/**
 * Returns the user id and the service name of a control group under a user's systemd, or `undefined` for any other
 * control group.
 */
export function parseUserControlGroup(path: string): { readonly uid: number; readonly name: string } | undefined {
  const [, uid, name] = CONTROL_GROUP.exec(path) ?? [];
  return name === undefined ? undefined : { uid: Number(uid), name };
}

/** Returns the system unit that runs the user's systemd. */
export function managerOf({ uid }: Pick<Account, 'uid'>): string {
  return `user@${uid}.service`;
}

/** Returns the `XDG_RUNTIME_DIR` of the user, which contains the socket of the user's systemd. */
export function runtimeDirectoryOf({ uid }: Pick<Account, 'uid'>): string {
  return `/run/user/${uid}`;
}

/** Returns the directory in which the user keeps unit files and drop-ins. */
export function overrideDirectoryOf({ home }: Account): string {
  return `${home}/.config/systemd/user`;
}

/** Returns the usual directories from which the user's systemd loads units, in the order of precedence. */
export function userUnitDirectoriesOf(account: Account): string[] {
  const runtime = `${runtimeDirectoryOf(account)}/systemd`;
  return [
    `${runtime}/transient`,
    overrideDirectoryOf(account),
    '/etc/systemd/user',
    `${runtime}/user`,
    `${runtime}/generator`,
    `${account.home}/.local/share/systemd/user`,
    ...['/usr/local/lib', '/usr/lib'].map((top) => `${top}/systemd/user`),
  ];
}

/** The values of the specifiers `%E`, `%S` and `%t`, and of any others that are known. See systemd.unit(5). */
export type Specifiers = Readonly<Record<'E' | 'S' | 't', string>> & Readonly<Record<string, string | undefined>>;

/** Returns the specifiers whose values depend on the systemd instance: that of `owner`, or by default the system's. */
export function specifiersOf(owner?: Account): Specifiers {
  if (owner === undefined) return { E: '/etc', S: '/var/lib', t: '/run' };
  const { home, name, uid } = owner;
  return {
    E: `${home}/.config`,
    S: `${home}/.local/state`,
    t: runtimeDirectoryOf(owner),
    h: home,
    u: name,
    U: `${uid}`,
  };
}

/** Returns the words of the `systemctl` command that an operator runs as root for this action on the unit. */
export function systemctlWords(action: string, unit: string): string[] {
  const { user, name = unit } = parseUserUnit(unit) ?? {};
  const manager = user === undefined ? [] : ['--user', '-M', `${user}@`];
  return ['systemctl', ...manager, action, ...(action === 'daemon-reload' ? [] : [name])];
}

/** Returns the words of the command that shows the log of the unit to root. */
export function journalctlWords(unit: string): string[] {
  const name = parseUserUnit(unit)?.name;
  return name === undefined
    ? ['journalctl', '-u', unit]
    : ['journalctl', `_SYSTEMD_USER_UNIT=${name}`, '+', `USER_UNIT=${name}`];
}

/**
 * Returns a command, to be run as root, that makes the user's systemd reload its unit files. The command succeeds
 * without doing anything if that systemd is not running. It drops to the user's privileges before it connects.
 */
export function userDaemonReloadOf(owner: Account): string[] {
  const asUser = `setpriv --reuid=${owner.uid} --regid=${owner.gid} --clear-groups`;
  const reload = `env XDG_RUNTIME_DIR=${runtimeDirectoryOf(owner)} systemctl --user daemon-reload`;
  return ['/bin/sh', '-c', `if systemctl --quiet is-active ${managerOf(owner)}; then exec ${asUser} ${reload}; fi`];
}
