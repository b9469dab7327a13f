/** `rollcall host recover` and `rollcall pin rotate`. */
import { parseHostId } from '@rollcall/core/keys';
import { routes } from '@rollcall/protocol';
import { wrap } from '../../output/page.ts';
import { defineVerb, type Verb } from '../../verb.ts';

export const recover: Verb = defineVerb({
  usage: 'recover <host>',
  summary: 'Approve the recovery of a host',
  details:
    'For one hour, any machine that has the host’s pinned key can obtain the host’s current credentials. `rollcall pin show HOST` shows who requested the recovery, and why the hub needs your approval.',
  examples: ['rollcall host recover agent-7'],
  run: async (context, [id]) => {
    const answer = await context.hub().call(routes.approveRecovery, { params: { host: parseHostId(id) } });
    const text = `${answer.host} may recover within the next hour. A running agent retries within two minutes.`;
    return { json: answer, text: wrap(text, context.view.width) };
  },
});

export const rotate: Verb = defineVerb<{ readonly unfreeze?: boolean }>({
  usage: 'rotate <host>',
  summary: 'Ask a host to rotate its key now',
  details:
    'By default, hosts rotate their key every 90 days. If an attacker may have the key, evict the host instead, because the attacker could rotate the key first.',
  examples: ['rollcall pin rotate agent-7'],
  options: [
    {
      flags: '--unfreeze',
      description:
        'unfreeze a key that the hub froze after it detected a copy of the host’s disk; confirms that only one machine still has that disk',
    },
  ],
  run: async (context, [id], { unfreeze = false }) => {
    const host = parseHostId(id);
    const answer = await context.hub().call(routes.requestKeyRotation, { params: { host }, body: { unfreeze } });
    const text = `${host} rotates its key after its next heartbeat. To check, run \`rollcall pin show ${host}\`.`;
    return { json: answer, text: wrap(text, context.view.width) };
  },
});
