/**
 * `rollcall hub`: the commands `start`, `status`, `readiness`, `accept-time` and `accept-restore`, and the list of all
 * `hub` subcommands. The hub is the Rollcall server. `start` runs it in this process, and the others send requests to a
 * running hub. An operator uses the two `accept` commands to confirm a jump of the hub's clock or a restored database.
 */

import { RollcallError } from '@rollcall/core/errors';
import { formatClock, formatInstant } from '@rollcall/core/wording';
import { type HubStatusAnswer, hubConfigTable, readHubConfig, routes } from '@rollcall/protocol';
import { readSettings, type SettingOptions, settingOptions } from '../../config/config-source.ts';
import { loadHub } from '../../optional-package.ts';
import { formatEndings } from '../../output/old-versions.ts';
import { formatFields, type View, wrap } from '../../output/page.ts';
import { formatReadiness } from '../../output/readiness.ts';
import { formatReplicas } from '../../output/replicas.ts';
import { formatGrants, formatRestore } from '../../output/restore.ts';
import { formatLoss } from '../../output/restore-loss.ts';
import { formatTable } from '../../output/table.ts';
import { formatWarnOnly } from '../../output/verdict.ts';
import { withHubConfig } from '../../setup/hub-config.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Noun, type Verb, yesOption } from '../../verb.ts';
import { backup, restore } from './hub-backup.ts';
import { init } from './hub-init.ts';
import { recoverKek } from './hub-recover-kek.ts';
import { addReplica, migrateDatabase } from './hub-replicas.ts';
import { rotateKek } from './hub-rotate-kek.ts';
import { testWebhook } from './hub-test-webhook.ts';
import { exportFile, prepare } from './hub-unattended.ts';

/** `rollcall hub start`: runs the hub with settings from flags, the environment and a file. SIGHUP reloads the file. */
export const start: Verb = defineVerb<SettingOptions>({
  usage: 'start',
  summary: 'Run the hub in the foreground',
  details:
    'By default, reads the configuration file that `hub init` wrote: /etc/rollcall/hub.yaml, or DIR.config.yaml with --dir.',
  examples: [
    'rollcall hub start',
    'rollcall hub start --dir ./hub',
    'rollcall hub start --config /etc/rollcall/hub.yaml     (SIGHUP reloads it)',
  ],
  options: settingOptions(hubConfigTable),
  run: async (context, _args, given) => {
    const options = await withHubConfig(context.io, given);
    const hub = await loadHub(context.io);
    const read = async () => {
      const { dir, ...config } = await readSettings(context, options, readHubConfig);
      if (dir === undefined)
        throw usageError(
          'no data directory specified',
          'Pass --dir DIR, or set `dir:` in the configuration file. To create a hub, run `rollcall hub init`.',
        );
      return { ...config, dir };
    };
    const reload = options.config === undefined ? {} : { reload: read };
    await hub.runHub({ ...(await read()), ...reload });
    return { json: { stopped: true }, text: ['The hub has stopped.'] };
  },
});

interface DirOptions {
  readonly dir?: string;
}

const dirOption = {
  flags: '--dir <dir>',
  description: 'data directory of the hub: short for --hub unix:DIR/operator.sock',
};

const status = defineVerb<DirOptions>({
  usage: 'status',
  summary: 'Show the hub’s health checks and hub-root file',
  examples: ['rollcall hub status', 'rollcall hub status --json | jq .hubRoot > hub-root.json'],
  options: [dirOption],
  run: async (context, _args, { dir }) => {
    const answer = await context.hub({ dir }).call(routes.hubStatus);
    return { json: answer, text: formatStatus(answer, context.view) };
  },
});

const readiness = defineVerb<DirOptions>({
  usage: 'readiness',
  summary: 'Check whether the fleet is ready for a rotation',
  details: 'Exits 3 and lists the problems if it is not.',
  examples: ['rollcall hub readiness', "rollcall hub readiness --json | jq '.safeToRetire.master'"],
  options: [dirOption],
  run: async (context, _args, { dir }) => {
    const answer = await context.hub({ dir }).call(routes.readiness);
    return { json: answer, text: formatReadiness(answer, context.view), exit: answer.ready ? 0 : 3 };
  },
});

const acceptTime = defineVerb<DirOptions & { readonly yes?: boolean }>({
  usage: 'accept-time',
  summary: 'Confirm the hub’s clock after a jump',
  examples: ['rollcall hub accept-time', 'rollcall hub accept-time --yes'],
  options: [dirOption, yesOption],
  run: async (context, _args, { dir, yes }) => {
    const question =
      'Is the hub’s clock correct? If it moved backward, this revokes all join tokens and turns off trust on first use.';
    await context.confirm(question, yes === undefined ? {} : { yes });
    const answer = await context.hub({ dir }).call(routes.acceptTime);
    const closed = [
      ...(answer.masterVersion === null ? [] : [`master version ${answer.masterVersion}`]),
      ...(answer.hosts.length === 0
        ? []
        : [`expired tokens, first-use windows or old credentials of ${answer.hosts.join(', ')}`]),
    ];
    return {
      json: answer,
      text: [
        `The hub’s time is ${formatClock(answer.after)}; it was ${formatClock(answer.before)}.`,
        ...closed.flatMap((what) => wrap(`No longer accepted: ${what}.`, context.view.width)),
      ],
    };
  },
});

const acceptRestore = defineVerb<DirOptions & { readonly yes?: boolean }>({
  usage: 'accept-restore',
  summary: 'Review and accept a restored database',
  details:
    'Lists the changes that the restore may have lost, what the trust record and the hosts still know about them, and who will receive tokens and service certificates. Then asks for confirmation. The trust record is a file outside the database that records changes such as evictions. If it shows that a verifier or assignment was removed, the hub removes it again. If the trust record is missing or unreadable, --yes fails as long as the database contains verifier URLs.',
  examples: ['rollcall hub accept-restore', 'rollcall hub accept-restore --yes'],
  options: [dirOption, yesOption],
  run: async (context, _args, { dir, yes }) => {
    const client = context.hub({ dir });
    const found = await client.call(routes.restore);
    const isUnrecorded = found.problem === 'missing' || found.problem === 'unreadable';
    if (yes === true && isUnrecorded && (found.grants?.verifiers.length ?? 0) > 0) {
      const hint =
        'Without the trust record, the hub could send tokens to verifier URLs that were removed. Review them: repeat the command in a terminal, without --yes. In a script, remove all verifiers first.';
      throw new RollcallError('confirmation_required', { hint });
    }
    const differences = [
      ...formatLoss(found, context.view),
      ...formatRestore(found),
      ...formatGrants(found.grants, context.view),
    ];
    const question = [
      ...differences,
      'Accepting overwrites the checkpoint, which is the hub’s automatic copy of its database. If a failover lost hosts or versions, answer no and restore a backup first.',
      'To remove a verifier or an assignment, answer no and remove it first.',
      'Accept this database? This makes the changes above, stops any rollout, turns off trust on first use, and revokes all join tokens, unused key approvals and the credentials of hosts’ earlier incarnations.',
    ].join('\n');
    // Without a terminal the question is not shown, so print the differences before the confirmation fails.
    if (yes !== true && !context.io.stdin.isTerminal) for (const line of differences) context.progress(line);
    await context.confirm(question, yes === undefined ? {} : { yes });
    const answer = await client.call(routes.acceptRestore);
    return {
      json: answer,
      text: [
        ...differences,
        'The hub accepted the restored database, and revoked all unused join tokens.',
        'Schedules set after the backup may be lost: see `rollcall rotation calendar`.',
        'If audit records were lost, hosts raise the audit alarm within minutes.',
        ...formatEndings(answer.endings, context.view),
      ],
    };
  },
});

export const hubNoun: Noun = {
  verbs: [
    init,
    start,
    status,
    readiness,
    testWebhook,
    acceptTime,
    backup,
    restore,
    acceptRestore,
    migrateDatabase,
    addReplica,
    prepare,
    exportFile,
    rotateKek,
    recoverKek,
  ],
};

function formatStatus(answer: HubStatusAnswer, view: View): string[] {
  const { style } = view;
  const checks = answer.checks.map((check) => ({
    cells: [
      check.ok ? { text: 'ok', paint: style.good } : { text: 'FAILS', paint: style.bad },
      check.name,
      check.ok ? check.detail : '',
    ],
    // A failed check's detail goes below its row, because the table would truncate the cause and the fix.
    below: check.ok ? [] : wrap(check.detail, view.width - 2).map((line) => `  ${line}`),
  }));
  return [
    ...formatFields(
      [
        ['version', answer.version],
        ['started', formatInstant(answer.startedAt, view.nowMs)],
        ['time', formatClock(answer.time)],
        ['for hosts', answer.fleetAddress],
        ['metrics', answer.metricsAddress],
        ['operators', answer.operatorsAddress ?? 'Unix socket only'],
        ...(answer.dashboardUrl === undefined ? [] : [['dashboard', answer.dashboardUrl] as const]),
        ['trust', answer.hubRoot.trustDomain],
        ['hub key', `serial ${answer.hubKey.serial}`],
        ['', answer.hubKey.kid],
        ...formatWarnOnly(answer, view).map((line, at) => [at === 0 ? 'rotations' : '', line] as const),
        ...(answer.reminders ?? []).map((line, at) => [at === 0 ? 'to do' : '', line] as const),
        ...formatReplicas(answer, view).map((line, at) => [at === 0 ? 'replicas' : '', line] as const),
      ],
      view,
      0,
    ),
    '',
    ...formatTable(
      [{ title: 'CHECK' }, { title: 'NAME', elastic: 12 }, { title: 'DETAIL', elastic: 20 }],
      checks,
      view.width,
    ),
    '',
    'Hub-root file, for remote operators and hosts added with --existing:',
    ...JSON.stringify(answer.hubRoot, undefined, 2).split('\n'),
  ];
}
