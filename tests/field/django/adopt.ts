/** Everything that the operator does between joining and having the shop's three secrets on a schedule. */
import { parse, parseDocument } from 'yaml';
import type { Host } from '../harness/hosts.ts';
import type { Site } from '../harness/site.ts';
import { LIFETIME_S } from '../harness/users.ts';
import { type Service, services, untilReady } from './deploy.ts';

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
  let actions = 0;
  const perform = ([what, act]: Action): Promise<unknown> => {
    actions += 1;
    site.say(`action ${actions}: ${what}`);
    return act();
  };
  for (const action of listPreparations(site)) await perform(action);
  const connections = services.map((service) => connect(site, service));
  if (isShort) await Promise.all(connections.map(perform));
  else for (const action of connections) await perform(action);
  await untilReady(site, sinceMs);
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
  const command = (line: string): Action => [line, () => control.run(line)];
  return [
    [
      `copy shop.env from ${first.name}`,
      async () => control.write('/root/shop.env', await first.run('cat /etc/shop.env')),
    ],
    command(
      `rollcall secret import --env-file shop.env --issuer control --used-by ${hosts.map(({ name }) => name).join()} > fleet.yaml`,
    ),
    ['edit fleet.yaml', async () => control.write('/root/fleet.yaml', decide(await control.run('cat fleet.yaml')))],
    command(`rollcall agent issuer-setup ${DATABASE} --env-file shop.env --variable DATABASE_URL --yes`),
    command(
      `rollcall agent issuer-setup ${CACHE} --env-file shop.env --variable REDIS_URL --admin-password-file /run/redis-admin --yes`,
    ),
    command('rollcall apply --file fleet.yaml --env-file shop.env'),
    command('rm shop.env'),
  ];
}

/** Servers take turns. Jobs wait in their queue, so all workers can restart at once. */
function connect({ hosts }: Site, { name, flags }: Service): Action {
  const line = `rollcall service connect ${name} --yes ${flags}`;
  const inTurn = async (): Promise<void> => {
    for (const host of hosts) await host.run(line);
  };
  return [line, name === 'worker' ? () => Promise.all(hosts.map((host) => host.run(line))) : inTurn];
}

/** What the proposal leaves to a person. */
function decide(proposal: string): string {
  const file = parseDocument(proposal);
  const set = (path: readonly string[], value: unknown): void => file.setIn(['secrets', ...path], value);
  set([SESSION_KEY, 'use'], 'signs');
  set([SESSION_KEY, 'lifetime'], `${LIFETIME_S}s`);
  set([SESSION_KEY, 'list'], 'SECRET_KEY_FALLBACKS=json');
  set([SESSION_KEY, 'policy', 'every'], '90d');
  set(
    [CACHE, 'accepted_risks'],
    [{ code: 'logins_unseen', for: 'issuer:control', reason: 'Short jobs get the login from Rollcall' }],
  );
  for (const name of [DATABASE, CACHE, SESSION_KEY]) set([name, 'policy', 'unattended'], true);
  return file.toString();
}
