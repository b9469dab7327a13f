/** Decides what kind of program a unit has, and whether `rollcall run` can wrap it. */
import { basename } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import type { Properties, Unit } from './read-unit.ts';

export function isJob({ Type, TriggeredBy = '', Restart }: Properties): boolean {
  return Type === 'oneshot' || (/\.timer\b/.test(TriggeredBy) && Restart !== 'always');
}

/** A job is never interrupted, and a stopped unit is never started. */
export function needsRestart(properties: Properties): boolean {
  return !isJob(properties) && ['active', 'activating', 'reloading'].includes(properties['ActiveState'] ?? '');
}

/** `files` have its secrets, and `agentFlags` choose the agent in a suggested command. */
export function assertWrappable(unit: Unit, files: readonly string[], agentFlags: string): void {
  const { id, properties, commands, overriddenBy } = unit;
  const { LoadState, NeedDaemonReload, Type, RootDirectory, RootImage, RemainAfterExit } = properties;
  const staysActive = Type === 'oneshot' && RemainAfterExit === 'yes';
  const paths = files
    .filter((path) => !unit.unitFiles.includes(path))
    .map(shellWord)
    .join(' ');
  const restart = isJob(properties) && !staysActive ? '' : ` --restart-unit ${shellWord(id)}`;
  const first = paths ? 'Connect its file instead' : 'Keep its secret in a file other than the unit, and connect that';
  const instead = `${first}: \`rollcall service connect ${paths || 'FILE'}${restart}${agentFlags}\`.`;
  const obstacles: (readonly [applies: boolean, reason: string, hint?: string])[] = [
    [LoadState !== 'loaded', `its state is ${LoadState}`, `See \`systemctl status ${shellWord(id)}\`.`],
    [
      NeedDaemonReload === 'yes',
      'its files have changed since systemd read them',
      'Run `systemctl daemon-reload`, and repeat the command.',
    ],
    [
      commands.some(({ words }) => basename(words[0] ?? '') === 'rollcall'),
      'it already starts `rollcall`',
      'Change the flags in its ExecStart instead.',
    ],
    [
      overriddenBy !== undefined,
      `${overriddenBy} would override the drop-in`,
      'Rename that file, so that it sorts before zz-rollcall.conf.',
    ],
    [Type === 'forking' || Type === 'dbus', `it has Type=${Type}`],
    [staysActive, 'it has Type=oneshot with RemainAfterExit=yes'],
    ...['DynamicUser', 'MemoryDenyWriteExecute', 'Transient'].map(
      (key) => [properties[key] === 'yes', `it has ${key}=yes`] as const,
    ),
    [(RootDirectory ?? RootImage) !== undefined, 'it has a root directory of its own'],
    [commands.length === 0, 'it has no ExecStart'],
    [commands.some(({ prefix }) => /[^:-]/.test(prefix)), 'its ExecStart has a prefix other than - or :'],
  ];
  const [, reason, hint = instead] = obstacles.find(([applies]) => applies) ?? [];
  if (reason !== undefined) throw new RollcallError('unit_unsupported', { reason, hint });
}
