/**
 * `rollcall pool`: creates, changes and removes pools. A pool is a named group of hosts, which join with the pool's
 * token or with a platform JWT that matches its rule. In an ephemeral pool (`--expire-after`), the hub removes hosts
 * that stop sending heartbeats.
 */
import { expandHostPattern, isPoolPattern } from '@rollcall/core/keys';
import { countOf, formatInstant } from '@rollcall/core/wording';
import { type JwtRule, type PoolSettings, routes } from '@rollcall/protocol';
import { durationOption } from '../../input/time-option.ts';
import { formatPool, formatPools } from '../../output/pools.ts';
import { withTokenOut } from '../../output/token-out.ts';
import { confirmChange, type YesOptions } from '../../questions/confirm-change.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun, yesOption } from '../../verb.ts';
import { showJoinToken, ttlOf } from './host-join-token.ts';
import { type JwtOptions, jwtOptions, readJwtRule } from './pool-jwt.ts';

interface PoolOptions extends JwtOptions, YesOptions {
  readonly hosts?: string;
  readonly maxHosts?: string;
  readonly expireAfter?: string;
  readonly vanishedHosts?: string;
  readonly addHosts?: readonly string[];
  readonly removeHosts?: readonly string[];
  readonly revokeTokens?: boolean;
  readonly removeJwtRule?: boolean;
}

const settingOptions = [
  {
    flags: '--hosts <pattern>',
    description: 'host ids that may join with the pool token, such as web-* (default: any)',
  },
  { flags: '--max-hosts <count>', description: 'maximum number of hosts in the pool (default: 1000)' },
  {
    flags: '--expire-after <duration>',
    description:
      'make hosts ephemeral: remove a host when it leaves, or sends no heartbeat for this long (default: never)',
  },
  {
    flags: '--vanished-hosts <rule>',
    description: 'whether rotations stop or warn when a host expires without running `agent leave` (default: stop)',
  },
  { flags: '--add-hosts <host...>', description: 'add registered hosts to the pool' },
  ...jwtOptions,
  yesOption,
];

const add = defineVerb<PoolOptions>({
  usage: 'add <name>',
  summary: 'Add a pool',
  details:
    'Hosts join with a JWT from their platform, or with a token from `rollcall pool token`. Only an admin can set a rule for JWTs.',
  examples: ["rollcall pool add web --hosts 'web-*' --expire-after 10m", "rollcall pool add db --add-hosts 'db-[1-3]'"],
  options: settingOptions,
  run: async (context, [text], options) => {
    const name = poolName(text);
    const settings = await settingsOf(context, options);
    await confirmMove(context, name, settings, options);
    const pool = await context.hub().call(routes.addPool, { body: { name, ...settings } });
    const next = pool.jwt === null ? ['To let hosts join, create a token:', `  rollcall pool token ${name}`] : [];
    return { json: pool, text: [`Added the pool ${name}.`, ...next] };
  },
});

const list = defineVerb({
  usage: 'list',
  summary: 'List pools',
  examples: ['rollcall pool list'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listPools);
    return { json: answer, text: formatPools(answer, context.view) };
  },
});

const show = defineVerb({
  usage: 'show <name>',
  summary: 'Show a pool, and why joins were refused',
  examples: ['rollcall pool show web'],
  run: async (context, [name]) => {
    const pool = await context.hub().call(routes.showPool, { params: { name: poolName(name) } });
    return { json: pool, text: formatPool(pool, context.view) };
  },
});

const set = defineVerb<PoolOptions>({
  usage: 'set <name>',
  summary: 'Change the settings or hosts of a pool',
  details: 'Settings that you leave out keep their values.',
  examples: ['rollcall pool set web --max-hosts 200', 'rollcall pool set web --revoke-tokens'],
  options: [
    ...settingOptions,
    { flags: '--remove-hosts <host...>', description: 'remove hosts from the pool; they stay registered' },
    {
      flags: '--revoke-tokens',
      description: 'revoke the pool tokens; hosts that have already joined stay in the pool',
    },
    { flags: '--remove-jwt-rule', description: 'stop new hosts from joining with a JWT' },
  ],
  run: async (context, [name], options) => {
    const params = { name: poolName(name) };
    const hub = context.hub();
    const body = await settingsOf(context, options, (await hub.call(routes.showPool, { params })).jwt);
    if (Object.keys(body).length === 0) throw usageError('give at least one option to change');
    await confirmMove(context, params.name, body, options);
    const pool = await hub.call(routes.setPool, { params, body });
    return { json: pool, text: formatPool(pool, context.view) };
  },
});

const token = defineVerb<{ readonly ttl?: string; readonly overlap?: string }>({
  usage: 'token <name>',
  summary: 'Create or replace the token of a pool',
  details: 'Any number of hosts can join with the token, as long as the pool stays within its maximum size.',
  examples: ['rollcall pool token web --ttl 90d', 'rollcall pool token web --overlap 2h'],
  options: [
    { flags: '--ttl <duration>', description: 'token lifetime, up to 365d (default: 30d)' },
    {
      flags: '--overlap <duration>',
      description: 'how long the previous token still works; 0 revokes it now (default: 1d)',
    },
  ],
  run: async (context, [text], { ttl, overlap }) => {
    const name = poolName(text);
    const overlapMs = overlap !== undefined && (/^0[smhd]?$/.test(overlap) ? 0 : durationOption('--overlap', overlap));
    const body = { ...ttlOf(ttl), ...(overlapMs !== false && { overlapMs }) };
    const answer = await context.hub().call(routes.issuePoolToken, { params: { name }, body });
    const { previousExpiresAt: until } = answer;
    const more = until === null ? [] : [`The previous token works until ${formatInstant(until, context.view.nowMs)}.`];
    return {
      json: answer,
      ...showJoinToken(answer, `Hosts can join the pool ${name} with this token.`, context.view, more),
    };
  },
});

const expire = defineVerb<{ readonly yes?: boolean }>({
  usage: 'expire <name>',
  summary: 'Remove a pool’s hosts that have stopped sending heartbeats',
  details:
    'Use this command when the hub has paused the automatic expiry of hosts, and you know that the hosts no longer exist. A host that is still running rejoins automatically. After the hub was restored from a backup, the command also stops rotations from waiting for hosts that joined after that backup.',
  examples: ['rollcall pool expire web'],
  options: [yesOption],
  run: async (context, [text], options) => {
    const name = poolName(text);
    await confirmChange(
      context,
      { expirePool: name },
      options,
      `Remove the silent hosts of ${name}? Rotations stop waiting for them.`,
    );
    const answer = await context.hub().call(routes.expirePool, { params: { name } });
    const ended =
      answer.endedWait === true ? [`Rotations no longer wait for hosts that joined ${name} after the backup.`] : [];
    return { json: answer, text: [...ended, `Removed ${countOf(answer.expired.length, 'silent host')}.`] };
  },
});

const remove = defineVerb<{ readonly yes?: boolean }>({
  usage: 'remove <name>',
  summary: 'Remove a pool that has no hosts',
  examples: ['rollcall pool remove web'],
  options: [yesOption],
  run: async (context, [text], options) => {
    const name = poolName(text);
    await confirmChange(
      context,
      { removePool: name },
      options,
      `Remove the pool ${name}? No host will be able to join or rejoin it.`,
    );
    return {
      json: await context.hub().call(routes.removePool, { params: { name } }),
      text: [`Removed the pool ${name}.`],
    };
  },
});

export const poolNoun: Noun = {
  verbs: [add, list, show, set, withTokenOut(token), expire, remove],
};

/**
 * Parses a pool name, with or without the prefix `pool:` that other commands print. Throws `usage` if it is invalid.
 */
export function poolName(text = ''): string {
  const name = /^(?:pool:)?([a-z0-9-]{1,64})$/.exec(text)?.[1];
  if (name === undefined) throw usageError('a pool name must be 1 to 64 lowercase letters, digits or hyphens');
  return name;
}

/**
 * If hosts join or leave the pool, lists the programs that would lose a token, and asks on a terminal if there are any.
 */
async function confirmMove(context: Context, pool: string, settings: PoolSettings, options: YesOptions): Promise<void> {
  const { addHosts: add = [], removeHosts: remove = [] } = settings;
  if (add.length + remove.length > 0) await confirmChange(context, { moveHosts: { pool, add, remove } }, options);
}

/**
 * Converts the options to a request that contains only the settings that were given. `rule` is the pool's current JWT
 * rule. Throws `usage` for an invalid option.
 */
async function settingsOf(context: Context, options: PoolOptions, rule?: JwtRule | null): Promise<PoolSettings> {
  const { hosts, maxHosts, expireAfter, addHosts, removeHosts, revokeTokens, removeJwtRule } = options;
  if (hosts !== undefined && !isPoolPattern(hosts))
    throw usageError("--hosts takes a prefix that ends with *, such as 'web-*'; for registered hosts, use --add-hosts");
  if (maxHosts !== undefined && !/^[1-9]\d{0,6}$/.test(maxHosts))
    throw usageError('--max-hosts must be a whole number from 1 to 9999999');
  const { vanishedHosts } = options;
  if (vanishedHosts !== undefined && vanishedHosts !== 'stop' && vanishedHosts !== 'warn')
    throw usageError('--vanished-hosts must be stop or warn');
  const jwt = await readJwtRule(context, options, rule);
  if (jwt !== undefined && removeJwtRule) throw usageError('--remove-jwt-rule cannot be combined with a new rule');
  return {
    ...(hosts !== undefined && { hosts }),
    ...(maxHosts !== undefined && { maxHosts: Number(maxHosts) }),
    ...(expireAfter !== undefined && {
      expireAfterMs: expireAfter === 'never' ? null : durationOption('--expire-after', expireAfter),
    }),
    ...(vanishedHosts && { vanishedHosts }),
    ...(addHosts && { addHosts: addHosts.flatMap(expandHostPattern) }),
    ...(removeHosts && { removeHosts: removeHosts.flatMap(expandHostPattern) }),
    ...(revokeTokens && { revokeTokens }),
    ...((jwt ?? removeJwtRule) && { jwt: jwt ?? null }),
  };
}
