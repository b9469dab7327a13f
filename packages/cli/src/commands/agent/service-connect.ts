/** `rollcall service connect`: keeps a systemd unit, a Compose service or a file on the current version of its secrets. */

import { resolve } from 'node:path';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { readSetup, readStatus } from '../../services/local-agent.ts';
import { settingFlags } from '../../services/settings.ts';
import { dropOldKeyOption } from '../../units/guard-keys.ts';
import type { UnitRequest } from '../../units/plan-files.ts';
import { isFileArgument } from '../../units/read-unit.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, optionKeyOf, type Verb, type VerbOptions, yesOption } from '../../verb.ts';
import { withCompose } from './connect-compose.ts';
import { withFiles } from './connect-files.ts';
import { withUnit } from './connect-unit.ts';
import { runVerb } from './run.ts';

type ConnectOptions = UnitRequest['options'] & { readonly yes?: boolean };

const descriptions: Readonly<Record<string, string>> = {
  secret: 'NAME or VARIABLE=NAME (default: each secret of this host that the unit or the files have)',
  to: 'use a wrapper, and move the program to this loopback address, or to {port} if it can run twice',
  name: 'name of the service (default: that of the unit)',
  restart: 'restart the program when its host switches (default, unless the unit is a job)',
};
const runFlags = runVerb.options
  .filter((option) => !['template', 'acceptFile', 'file', 'grant', 'install'].includes(optionKeyOf(option)))
  .map((option) => ({ ...option, description: descriptions[optionKeyOf(option)] ?? option.description }));
const unwrapOption: VerbOptions = {
  flags: '--unwrap',
  description: 'connect the unit without `rollcall run`, also if it starts through that now',
};
const unitFlags = [...runFlags, unwrapOption].filter(
  (option) => !['secret', 'state', 'config'].includes(optionKeyOf(option)),
);
const fileFlags = ['reload_unit', 'reload_pid_file', 'reload_command', 'restart_unit'].flatMap(
  (key) => settingFlags[key] ?? [],
);

export const connectVerb: Verb = defineVerb<ConnectOptions>({
  usage: 'connect <unit-or-file...>',
  summary: 'Keep a unit, Compose service or file on the current secret',
  details:
    'Write a Compose service as compose:PROJECT/SERVICE. Any other argument with a slash is a file, in which the agent replaces the secret only at the places that this command shows. A unit stays as it is: the agent updates its files, and asks systemd or Compose to restart it in its turn. With --listen or --hold, the kernel diverts its port to a front beside it. A unit starts through `rollcall run` only if it needs that, and the command then says why. If it does not stay up, the change is undone. `rollcall service remove` undoes either.',
  examples: [
    'rollcall service connect worker',
    'rollcall service connect mosquitto /etc/mosquitto/conf.d/bridge.conf',
    'rollcall service connect node-daemon /etc/node.env --listen :8080',
    'rollcall service connect web --hold :8000',
    'rollcall service connect compose:shop/web',
    'rollcall service connect /etc/cron.d/report',
    'rollcall service connect /etc/app/app.conf --reload-unit app.service',
  ],
  options: [
    ...runFlags,
    unwrapOption,
    ...fileFlags,
    { flags: '--place <name>', description: 'also keep this copy in a file up to date', repeats: true },
    { flags: '--skip <name>', description: 'never change this copy in a file', repeats: true },
    {
      flags: '--force',
      description:
        'also manage a file that git tracks, replace how it is reloaded, unwrap a unit with --listen, or discard the data in a container',
    },
    dropOldKeyOption,
    yesOption,
  ],
  run: async (context, args, options) => {
    const paths = [...new Set(args.filter(isFileArgument).map((text) => resolve(text)))];
    const [unit, ...more] = args.filter((text) => !isFileArgument(text));
    if (more.length > 0) throw usageError('connect one unit at a time', 'Write a file with a slash, as in ./app.env.');
    const stray = (unit === undefined ? unitFlags : fileFlags).find((option) => optionKeyOf(option) in options);
    if (stray !== undefined)
      throw usageError(
        `${stray.flags.split(' ')[0]} ${unit === undefined ? 'requires a unit' : 'is for files without a unit'}`,
      );
    if (unit !== undefined && context.io.configFiles.uid !== 0)
      throw usageError('only root can connect a unit', 'Repeat the command with sudo.');
    const setup = await readSetup(context, options);
    // Fails before any change if the agent is not running.
    await readStatus(context, setup.stateDir);
    return unit === undefined
      ? withFiles(context, setup, paths, options)
      : (isComposeUnit(unit) ? withCompose : withUnit)(context, setup, unit, paths, options);
  },
});
