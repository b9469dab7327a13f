/** `rollcall host ceiling`. */
import { parseHostId } from '@rollcall/core/keys';
import { INVENTORY_NAME } from '@rollcall/core/liveness';
import { routes } from '@rollcall/protocol';
import { formatPairs } from '../../output/hosts.ts';
import { wrap } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Verb } from '../../verb.ts';

export const ceiling: Verb = defineVerb<{ readonly clear?: boolean }>({
  usage: 'ceiling <host> [limits...]',
  summary: 'Limit the capacity that a host can claim',
  details:
    'Replaces all ceilings of the host. A ceiling is an upper limit on a capacity that the host reports. If the host reports more, the hub uses the ceiling instead, and flags the host.',
  examples: ['rollcall host ceiling agent-7 slots=8 memory_mb=16384', 'rollcall host ceiling agent-7 --clear'],
  options: [{ flags: '--clear', description: 'remove all ceilings of the host' }],
  run: async (context, [id, ...pairs], { clear = false }) => {
    const host = parseHostId(id);
    if (clear !== (pairs.length === 0)) throw usageError('expected either ceilings or --clear', HINT);
    const ceilings = Object.fromEntries(pairs.map(parseCeiling));
    if (Object.keys(ceilings).length < pairs.length) throw usageError('a name appears twice', HINT);
    const answer = await context.hub().call(routes.setCeilings, { params: { host }, body: { ceilings } });
    const text = clear ? `${host} has no ceilings.` : `${host} can claim at most ${formatPairs(answer.ceilings)}.`;
    return { json: answer, text: wrap(text, context.view.width) };
  },
});

const HINT = 'Write each ceiling as NAME=NUMBER, such as slots=8.';

function parseCeiling(pair: string): [string, number] {
  const [, name = '', amount] = /^(.*)=(\d{1,15})$/.exec(pair) ?? [];
  if (!INVENTORY_NAME.test(name)) throw usageError('invalid ceiling', HINT);
  return [name, Number(amount)];
}
