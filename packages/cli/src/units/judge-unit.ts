/** Decides whether a unit can be connected, and whether `rollcall run` can wrap it. */
import { basename } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import type { Unit } from './read-unit.ts';

type Obstacle = readonly [applies: boolean, reason: string, hint?: string];

export function assertConnectable({ id, properties: { LoadState, NeedDaemonReload }, commands }: Unit): void {
  const obstacles: Obstacle[] = [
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
  ];
  const [, reason, hint = ''] = obstacles.find(([applies]) => applies) ?? [];
  if (reason !== undefined) throw new RollcallError('unit_unsupported', { reason, hint });
}

/** What keeps `rollcall run` from starting the unit's program. */
export function findObstacle({ properties, commands, overriddenBy }: Unit): Obstacle | undefined {
  const { Type, RootDirectory, RootImage, RemainAfterExit } = properties;
  const obstacles: Obstacle[] = [
    [
      overriddenBy !== undefined,
      `${overriddenBy} would override the drop-in`,
      'Rename that file, so that it sorts before zz-rollcall.conf.',
    ],
    [Type === 'forking' || Type === 'dbus', `it has Type=${Type}`],
    [Type === 'oneshot' && RemainAfterExit === 'yes', 'it has Type=oneshot with RemainAfterExit=yes'],
    ...['DynamicUser', 'MemoryDenyWriteExecute', 'Transient'].map(
      (key) => [properties[key] === 'yes', `it has ${key}=yes`] as const,
    ),
    [(RootDirectory ?? RootImage) !== undefined, 'it has a root directory of its own'],
    [commands.length === 0, 'it has no ExecStart'],
    [commands.some(({ prefix }) => /[^:-]/.test(prefix)), 'its ExecStart has a prefix other than - or :'],
  ];
  return obstacles.find(([applies]) => applies);
}

/** `files` have its secrets, and `agentFlags` choose the agent in a suggested command. */
export function assertWrappable(unit: Unit, files: readonly string[], agentFlags: string): void {
  const first = files.length > 0 ? 'Connect it without a wrapper' : 'Keep its secret in a file, and connect both';
  const words = [unit.id, ...(files.length > 0 ? files : ['FILE'])].map(shellWord).join(' ');
  const instead = `${first}: \`rollcall service connect ${words}${agentFlags}\`.`;
  const [, reason, hint = instead] = findObstacle(unit) ?? [];
  if (reason !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `\`rollcall run\` cannot start it, because ${reason}`,
      hint,
    });
}
