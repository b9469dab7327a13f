/** The first part of `rollcall --help`: the commands of a token rotation, in the order of their use. */
import type { Command } from 'commander';

const everyday: Readonly<Record<string, readonly string[]>> = {
  'Set up': ['hub init', 'secret import', 'host join-token', 'agent join', 'secret scan', 'run'],
  Rotate: ['rotation start', 'rotation watch', 'rotation advance'],
  Check: ['status'],
};

const NAME_COLUMNS = 18;

export function formatEverydayCommands(program: Command): string {
  const lineOf = (name: string): string => {
    let command: Command | undefined = program;
    for (const word of name.split(' ')) command = command?.commands.find((each) => each.name() === word);
    return `  ${name.padEnd(NAME_COLUMNS)}${command?.summary() ?? ''}\n`;
  };
  return Object.entries(everyday)
    .map(([heading, names]) => `${heading}:\n${names.map(lineOf).join('')}\n`)
    .join('');
}
