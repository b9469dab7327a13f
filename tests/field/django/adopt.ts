/** Everything that the operator does between joining and having the shop's three secrets on a schedule. */
import { parse, parseDocument } from 'yaml';
import { judgeUnwrapped, readCommandLines } from '../harness/connect-front.ts';
import type { Host } from '../harness/hosts.ts';
import { readCommands, readRecipe, withLifetime } from '../harness/recipe.ts';
import type { Site } from '../harness/site.ts';
import { LIFETIME_S } from '../harness/users.ts';
import { services, untilReady } from './deploy.ts';

/** The names that the import proposes. */
export const DATABASE = 'shop-database';
export const CACHE = 'shop-redis';
export const SESSION_KEY = 'shop-secret-key';

const MOST_ACTIONS = 10;

/** One command, or the edit of one file. None is retried, and nothing happens between two. */
type Action = readonly [what: string, act: () => Promise<unknown>];

/** Each connection watches its program for a while, so a short run connects the services side by side, as from three terminals. */
export async function adopt(site: Site, isShort: boolean): Promise<void> {
  const sinceMs = Date.now();
  const commandLines = await readCommandLines(site, 'web');
  let actions = 0;
  const perform = ([what, act]: Action): Promise<unknown> => {
    actions += 1;
    site.say(`action ${actions}: ${what}`);
    return act();
  };
  for (const action of listPreparations(site)) await perform(action);
  const connections = readCommands('django', 2).map((line) => connect(site, line));
  if (isShort) await Promise.all(connections.map(perform));
  else for (const action of connections) await perform(action);
  // Only a wrapper needs a restart.
  await untilReady(
    site,
    sinceMs,
    services.filter(({ name }) => name === 'api'),
  );
  await judgeUnwrapped(site, 'web', commandLines);
  const { secrets } = parse(await site.control.run('rollcall export'));
  const scheduled = [DATABASE, CACHE, SESSION_KEY].filter((name) => secrets[name]?.policy?.every !== undefined);
  site.report({
    measure: 'Actions after joining',
    result: `${actions}, for ${scheduled.length} secrets on a schedule`,
    bound: `at most ${MOST_ACTIONS}, for 3`,
    isMet: actions <= MOST_ACTIONS && scheduled.length === 3,
  });
}

/** Without the return to the first user, a rotation of the database login takes half the time. */
export async function alternateLogins({ control }: Site): Promise<void> {
  await control.run(`sed -i 's/alternate: false/alternate: true/' /etc/rollcall/agent.d/${DATABASE}.issuer.yaml
    rollcall agent reload`);
}

function listPreparations({ control, hosts }: Site): Action[] {
  const [first] = hosts as [Host];
  const command = (line: string): Action => [line, () => control.run(withAnswers(line))];
  return [
    [
      `copy shop.env from ${first.name}`,
      async () => control.write('/root/shop.env', await first.run('cat /etc/shop.env')),
    ],
    ...readCommands('django', 0).map(command),
    ['edit fleet.yaml', async () => control.write('/root/fleet.yaml', decide(await control.run('cat fleet.yaml')))],
    ...readCommands('django', 1).map(command),
  ];
}

/** Flags replace what the operator would type at a prompt. */
function withAnswers(line: string): string {
  if (line.includes(`issuer-setup ${CACHE}`)) return `${line} --yes --admin-password-file /run/redis-admin`;
  return /issuer-setup|service connect/.test(line) ? `${line} --yes` : line;
}

/** Servers take turns. Jobs wait in their queue, so all workers can restart at once. */
function connect({ hosts }: Site, command: string): Action {
  const line = withAnswers(command);
  const inTurn = async (): Promise<void> => {
    for (const host of hosts) await host.run(line);
  };
  return [line, line.includes('connect worker') ? () => Promise.all(hosts.map((host) => host.run(line))) : inTurn];
}

/** What the proposal leaves to a person. */
function decide(proposal: string): string {
  const file = parseDocument(proposal);
  const merge = (path: readonly string[], value: unknown): void => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) file.setIn(path, value);
    else for (const [key, inner] of Object.entries(value)) merge([...path, key], inner);
  };
  merge([], parse(withLifetime(readRecipe('django', 'yaml'), LIFETIME_S)));
  return file.toString();
}
