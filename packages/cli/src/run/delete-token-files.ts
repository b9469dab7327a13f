/** The agent leaves the token file of a removed grant, which would be a stray copy. */

import { type AgentSetup, reread, tokenFilesOf } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { TLS_SUFFIX } from './register.ts';

export async function deleteTokenFiles(context: Context, setup: AgentSetup, grants: readonly string[]): Promise<void> {
  const { io } = context;
  const { home } = setup;
  const inUse = tokenFilesOf(await reread(context, setup)).map(({ path }) => path);
  const names = grants
    .flatMap((name) => [name, name + TLS_SUFFIX])
    .filter((name) => !inUse.includes(`${home}/tokens/${name}`));
  // Each has a link NAME, a file NAME.run, and directories .NAME.rollcall-ID.
  for (const entry of await io.configFiles.list(`${home}/tokens`))
    if (names.includes(entry.replace(/^\.(.+)\.rollcall-\w+$|\.run$/, '$1')))
      await io.configFiles.removeTree(`${home}/tokens/${entry}`);
}
