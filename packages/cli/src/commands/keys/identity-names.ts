/** `rollcall identity names`, `add-name` and `remove-name`: DNS names and IP addresses in certificates. */
import { type NamesAnswer, type NamesBody, routes } from '@rollcall/protocol';
import { type View, wrap } from '../../output/page.ts';
import { formatTable } from '../../output/table.ts';
import { defineVerb, type Verb } from '../../verb.ts';

const list = defineVerb({
  usage: 'names',
  summary: 'List granted DNS names and IP addresses',
  examples: ['rollcall identity names'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listNames);
    const none = wrap('No granted names. Add one: `rollcall identity add-name HOST NAME`.', context.view.width);
    return { json: answer, text: answer.names.length === 0 ? none : formatNames(answer, context.view) };
  },
});

const add = defineVerb({
  usage: 'add-name <holder> <name...>',
  summary: 'Put DNS names or IP addresses in certificates',
  details:
    'The holder is a host, pool:NAME or /service/NAME. For a host or pool, the names are added to the certificate of each agent’s HTTPS listener. In a DNS name, {host} stands for the host id.',
  examples: [
    'rollcall identity add-name db-1 db-1.example.com 10.0.0.5',
    "rollcall identity add-name pool:cache '{host}.cache.example.com'",
  ],
  run: async (context, args) => {
    const answer = await context.hub().call(routes.grantNames, { body: bodyOf(args) });
    const next = wrap('Agents replace the certificates after their next heartbeat.', context.view.width);
    return { json: answer, text: [...formatNames(answer, context.view), ...next] };
  },
});

const remove = defineVerb({
  usage: 'remove-name <holder> <name...>',
  summary: 'Remove granted DNS names or IP addresses',
  examples: ['rollcall identity remove-name db-1 10.0.0.5'],
  run: async (context, args) => {
    const answer = await context.hub().call(routes.removeNames, { body: bodyOf(args) });
    const line =
      'Agents replace the certificates after their next heartbeat. A copy of an earlier certificate keeps its names until it expires.';
    return { json: answer, text: wrap(line, context.view.width) };
  },
});

export const nameVerbs: readonly Verb[] = [list, add, remove];

function bodyOf([holder = '', ...names]: readonly string[]): NamesBody {
  return { holder, names: names.flatMap((name) => name.split(',')) };
}

function formatNames({ names }: NamesAnswer, { width }: View): string[] {
  const rows = names.map(({ holder, name }) => ({ cells: [holder, name] }));
  return formatTable([{ title: 'HOLDER', elastic: 12 }, { title: 'NAME' }], rows, width);
}
