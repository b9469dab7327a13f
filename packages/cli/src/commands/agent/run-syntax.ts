/** Checks the flags in a pod's annotation as `rollcall run` will, and starts nothing. */
import type { RunSyntax } from '@rollcall/agent/internal/webhook';
import { splitWords } from '@rollcall/core/internal/units';
import { Command } from 'commander';
import {
  type RunOptions,
  readKeyCommands,
  readSecrets,
  readTemplatePath,
  readTimeout,
} from '../../run/read-options.ts';
import { readProxy } from '../../run/read-ports.ts';
import { usageError } from '../../usage-error.ts';
import { addVerb } from '../../verb.ts';
import { runVerb } from './run.ts';

const HINT = 'Write "true", or [VARIABLE=VALUE...] [FLAG...] [-- ENTRYPOINT]. See `rollcall run --help`.';
const NOT_IN_ANNOTATION = /^--(?:install|file|state|config) /;

export const runSyntax: RunSyntax = {
  split: splitWords,
  normalize(flags) {
    const command = parse(flags);
    return command.options.flatMap((option) =>
      [command.getOptionValue(option.attributeName()) ?? []]
        .flat()
        .map((value) => `--${option.name()}${value === true ? '' : `=${value}`}`),
    );
  },
  check(flags, args) {
    const options = parse(flags).opts<RunOptions>();
    readSecrets(options);
    readProxy(options, args);
    readKeyCommands(options);
    readTemplatePath(options, args);
    readTimeout('--drain-timeout', options.drainTimeout);
    readTimeout('--start-timeout', options.startTimeout);
  },
};

function parse(flags: readonly string[]): Command {
  const parent = new Command().configureOutput({ outputError: () => undefined }).exitOverride(({ message }) => {
    throw usageError(message.replace(/^error: /, ''), HINT);
  });
  const options = runVerb.options.filter((option) => !NOT_IN_ANNOTATION.test(option.flags));
  // Groups would change the order in which `normalize` writes the flags into a pod.
  const command = addVerb(parent, { ...runVerb, options, groups: undefined }, () => Promise.resolve());
  const { operands, unknown } = command.parseOptions([...flags]);
  const [stray] = [...operands, ...unknown];
  if (stray !== undefined)
    throw usageError(`${stray.replace(/=.*/s, '')} is not a valid flag in a pod’s annotation`, HINT);
  return command;
}
