/** Generates docs/reference/commands.md from the same definitions as `--help`. */
import type { Command, Option } from 'commander';
import type { Io } from '../ports.ts';
import { createProgram } from '../program.ts';
import { describeRole } from './command-roles.ts';

/** The command tree, for reading only. */
export function describeProgram(): Promise<Command> {
  return createProgram({ version: 'VERSION' } as Io, async () => undefined);
}

const ROLES = `Each command lists the lowest role that may run it. From lowest to highest, the roles are \`viewer\`, \`control-plane\`, \`operator\`
and \`admin\`. Anyone who can open the hub's operator socket is an \`admin\`.`;

export async function renderCommands(): Promise<string> {
  const program = await describeProgram();
  return `${[
    '# Commands',
    '<!-- Written by `npm run docs` from packages/cli/src/commands. Change those files, not this one. -->',
    'Every command prints its part of this page with `--help`. These options work with all commands:',
    ...renderOptions(program),
    extraHelp(program).replaceAll(/\b[A-Z]+_[A-Z_]+\b/g, '`$&`'),
    'Every command but `run` also accepts `--yes`. It has an effect only where it is listed.',
    ROLES,
    ...program.commands.flatMap((command) => renderCommand(command, ['rollcall', command.name()])),
  ].join('\n\n')}\n`;
}

function renderCommand(command: Command, path: readonly string[]): readonly string[] {
  const name = path.join(' ');
  const head = [`${'#'.repeat(path.length)} ${name}`, escapeText(command.description())];
  if (command.commands.length > 0)
    return [...head, ...command.commands.flatMap((each) => renderCommand(each, [...path, each.name()]))];
  const usage = `Usage: ${name} ${command.usage()}`;
  const role = `Role: ${describeRole(path.slice(1).join(' '))}.`;
  return [...head, role, ['```text', usage, '', extraHelp(command), '```'].join('\n'), ...renderOptions(command)];
}

/** Renders one table for each group of options, after its heading if it has one. */
function renderOptions(command: Command): readonly string[] {
  const visible = command.options.filter(({ hidden }) => !hidden);
  return [...Map.groupBy(visible, ({ helpGroupHeading }) => helpGroupHeading)].flatMap(([heading, options]) => [
    ...(heading === undefined ? [] : [`**${escapeText(heading)}**`]),
    renderTable(options),
  ]);
}

function renderTable(options: readonly Option[]): string {
  const rows = options.map(({ flags, description, argChoices }) => {
    const choices = argChoices === undefined ? '' : ` (${argChoices.map((word) => `\`${word}\``).join(', ')})`;
    const cells = [`\`${flags}\``, `${escapeText(description)}${choices}`];
    return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  });
  return ['| option | meaning |', '|---|---|', ...rows].join('\n');
}

/** The text from `addHelpText`, which Commander only offers as output. */
function extraHelp(command: Command): string {
  let help = '';
  command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
  return help.slice(command.helpInformation().length).trim();
}

/** Escapes what Markdown would read as HTML or emphasis, outside of code spans. */
function escapeText(text: string): string {
  return text.replaceAll(/`[^`]*`|[<*]/g, (found) => (found.length > 1 ? found : `\\${found}`));
}
