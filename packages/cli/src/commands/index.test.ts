import { expect, it } from 'vitest';
import { describeProgram } from '../reference/reference.ts';
import { commandsFor, everydayCommands, topCommands } from './index.ts';

it('lists the summaries that the commands have', async () => {
  const { commands } = await describeProgram();
  const own = commands.flatMap((top) => [
    [top.name(), top.summary()],
    ...top.commands.map((verb) => [`${top.name()} ${verb.name()}`, verb.summary()]),
  ]);
  const listed = Object.fromEntries(topCommands.map(({ name, summary }) => [name, summary]));
  for (const copies of [listed, ...Object.values(everydayCommands)])
    expect(Object.fromEntries(own)).toMatchObject(copies);
});

it.each([
  ['--version', []],
  ['--no-color -h', []],
  ['--json hub status', ['hub']],
  ['run -- host --help', ['run']],
])('loads for `%s` only %j', (line, names) => {
  expect(commandsFor(line.split(' ')).map(({ name }) => name)).toEqual(names);
});

it.each(['init', 'help pin', 'completion bash', '--hub-root-file hub status', 'rotation start rung:fleet-token'])(
  'loads everything for `%s`',
  (line) => expect(commandsFor(line.split(' '))).toEqual(topCommands),
);
