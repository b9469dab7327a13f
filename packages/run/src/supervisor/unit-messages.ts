/** What systemd hears from a program that Rollcall restarts. For systemd, the unit keeps running through such a restart. */

/**
 * Returns the lines of an `sd_notify` message that may pass. The wrapper stays the unit's main process. After `STOPPING=1`,
 * systemd would ignore the next program and kill it.
 */
export function filterNotification(message: string, isRestarting: boolean): string {
  const isHidden = (line: string): boolean => line.startsWith('MAINPID') || (isRestarting && line === 'STOPPING=1');
  return message
    .split('\n')
    .filter((line) => !isHidden(line))
    .join('\n');
}

/**
 * Returns the command that runs `command` with its own process id in these variables. A program uses systemd's sockets
 * and watchdog only if the id is its own, and only the new process knows that id.
 */
export function withOwnPid(
  command: readonly [string, ...string[]],
  variables: readonly ('LISTEN_PID' | 'WATCHDOG_PID')[],
): readonly [string, ...string[]] {
  if (variables.length === 0) return command;
  return ['/bin/sh', '-c', `export ${variables.map((name) => `${name}=$$`).join(' ')}; exec "$@"`, 'sh', ...command];
}
