/** In a pod, hints are printed as commands for the reader's own shell. */
import {
  adaptCommands,
  type Containers,
  concernsAgents,
  POD_ATTRIBUTE,
  parseContainer,
} from '@rollcall/core/internal/chart';
import type { Context } from '../verb.ts';

type Host = Containers['hosts'][number];

/** `nouns` are the words that can follow `rollcall`. Outside a pod, returns the context unchanged. */
export function withPodHints(context: Context, nouns: readonly string[]): Context {
  const hub = parseContainer(context.io.env['ROLLCALL_HUB_POD']);
  const agent = parseContainer(context.io.env['ROLLCALL_AGENT_POD']);
  if (hub === undefined && agent === undefined) return context;
  let fleet: readonly Host[] | undefined;
  const findHosts = async (lines: readonly string[]): Promise<readonly Host[]> => {
    if (agent !== undefined) return [{ id: '', container: agent }];
    if (!concernsAgents(lines)) return [];
    // The result of the command matters more than the form of its hints.
    fleet ??= await listHosts(context).catch(() => []);
    const words = new Set(lines.flatMap((line) => line.replaceAll(/\[\d+m/g, ' ').match(/\w(?:[\w.-]*\w)?/g) ?? []));
    return fleet.filter(({ id }) => words.has(id));
  };
  return {
    ...context,
    adaptHints: async (lines) => adaptCommands(lines, nouns, { hub, hosts: await findHosts(lines) }),
  };
}

export async function adaptHints(context: Context, lines: readonly string[]): Promise<readonly string[]> {
  return (await context.adaptHints?.(lines)) ?? lines;
}

async function listHosts({ hub }: Context): Promise<Host[]> {
  const { routes } = await import('../hub/hub-routes.ts');
  const all: Host[] = [];
  let after: string | undefined;
  do {
    const { hosts, next } = await hub().call(routes.listHosts, { query: after === undefined ? {} : { after } });
    for (const { id, inventory } of hosts)
      all.push({ id, container: parseContainer(inventory?.attributes[POD_ATTRIBUTE]) });
    after = next;
  } while (after !== undefined);
  return all;
}
