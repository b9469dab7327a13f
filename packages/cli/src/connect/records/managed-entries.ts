/** The entries of the agent's settings that make a file managed, one for each of its secrets. */

import { hash } from 'node:crypto';
import { basename } from 'node:path';
import { formatSecondary, type Secondary } from '@rollcall/core/internal/managed-files';
import { secondaryFileOf } from '@rollcall/protocol/internal/managed-files';
import { type AgentSetup, tokenFilesOf } from '../../services/local-agent.ts';

export function entriesOf(setup: AgentSetup, path: string): ReturnType<typeof tokenFilesOf> {
  return tokenFilesOf(setup).filter((one) => one.inPlace && one.path === path);
}

/** The same on each host, because instances of a service share their name. */
export function entryNameOf(path: string, secret: string): string {
  const words = `file ${basename(path)}`.toLowerCase().replaceAll(/[^a-z\d]+/g, '-');
  return `${words.slice(0, 40)}-${hash('sha256', `${path} ${secret}`).slice(0, 8)}`;
}

/** Whether the agent reloads or restarts something by a setting of this file. */
export function hasReload(setup: AgentSetup, file: string): boolean {
  return tokenFilesOf(setup).some(({ path, reload }) => path === file && reload !== undefined);
}

/** Returns the primary file if `path` is the secondary of a managed file, and otherwise `path` itself. */
export function primaryFileOf(setup: AgentSetup, path: string): string {
  return tokenFilesOf(setup).find((one) => secondaryFileOf(one) === path)?.path ?? path;
}

/** Returns the text of a managed file's drop-in with these settings for its secondary. */
export function withSecondary(text: string, secondary: Secondary | undefined): string {
  if (secondary === undefined) return text;
  const lines = [
    `    secondary: ${JSON.stringify(formatSecondary(secondary))}\n`,
    secondary.kind !== 'list' && secondary.isEmptyWhenIdle ? '    secondary_empty: true\n' : '',
  ];
  return withoutSecondary(text).replace(/^ {4}in_place: true\n/m, (line) => line + lines.join(''));
}

export function withoutSecondary(text: string): string {
  return text.replaceAll(/^ {4}secondary(?:_empty)?: .*\n/gm, '');
}
