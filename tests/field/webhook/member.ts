/** webhook checks an HMAC of the body, as GitHub sends it. */
import { createHmac, randomUUID } from 'node:crypto';
import { send } from '../harness/calls.ts';
import { behindFront } from '../harness/front.ts';
import type { Member } from '../harness/member.ts';

const hooksOf = (secret: string): string => `- id: deploy
  execute-command: /bin/true
  response-message: deploying
  trigger-rule:
    match:
      type: payload-hmac-sha256
      secret: ${secret}
      parameter: { source: header, name: X-Hub-Signature-256 }
`;

export const webhook: Member = behindFront({
  name: 'webhook',
  packages: ['webhook'],
  port: 9_000,
  request: "curl -H 'X-Hub-Signature-256: sha256=HMAC' /hooks/deploy",
  async install(host, secret) {
    host.write('/etc/webhook.conf', hooksOf(secret));
    await host.run('systemctl start webhook');
  },
  calls: {
    push(caller) {
      // The signature covers the indentation too, and the body spans many packets.
      const body = JSON.stringify({ after: randomUUID(), message: 'Grüße '.repeat(20_000) }, null, 2);
      const signature = `sha256=${createHmac('sha256', caller.secret).update(body).digest('hex')}`;
      return send(caller, '/hooks/deploy', {
        body,
        headers: { 'x-hub-signature-256': signature },
        expects: /^deploying$/m,
        refusal: /^Error occurred while evaluating hook rules/,
      });
    },
  },
});
