/** The entries of the agent's settings that make a file managed, one for each of its secrets. */

import { hash } from 'node:crypto';
import { basename } from 'node:path';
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
