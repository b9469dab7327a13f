/** `rollcall secret verifier`: programs without an agent that check a shared token. */
import { parseSecretName, parseVerifierUrl } from '@rollcall/core/keys';
import { routes, type VerifierRow, type VerifiersBody } from '@rollcall/protocol';
import type { View } from '../../output/page.ts';
import { formatTable } from '../../output/table.ts';
import { confirmChange, type YesOptions } from '../../questions/confirm-change.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, yesOption } from '../../verb.ts';

interface VerifierOptions extends YesOptions {
  readonly url?: string;
  readonly header?: string;
}

export const verifier = defineVerb<VerifierOptions>({
  usage: 'verifier <add|list|remove> <secret> [name]',
  summary: 'Manage verifiers that run without an agent',
  details:
    'The hub probes these programs over HTTPS to learn which versions of a shared token they accept. If they use a private CA, set NODE_EXTRA_CA_CERTS for the hub.',
  examples: [
    'rollcall secret verifier add fleet-token billing \\',
    '    --url https://billing.example/nodes',
    'rollcall secret verifier list fleet-token',
    'rollcall secret verifier remove fleet-token billing',
  ],
  options: [
    { flags: '--url <url>', description: 'with add: URL without side effects that returns 200 only for a valid token' },
    { flags: '--header <name>', description: 'with add: header that carries the token (default: X-Node-Token)' },
    yesOption,
  ],
  run: async (context, [verb, secretName, name], { url, header = 'X-Node-Token', ...options }) => {
    const params = { name: parseSecretName(secretName) };
    const hub = context.hub();
    const body = (): VerifiersBody => {
      if (verb === 'remove') return { remove: parseSecretName(name) };
      if (verb !== 'add') throw usageError('the action must be add, list or remove');
      if (url === undefined)
        throw usageError('add requires --url', 'Pass a URL that requires the token and has no side effects.');
      return { add: { name: parseSecretName(name), url: parseVerifierUrl(url).href, header } };
    };
    if (verb === 'remove')
      await confirmChange(context, { removeVerifier: { secret: params.name, name: parseSecretName(name) } }, options);
    const answer =
      verb === 'list'
        ? await hub.call(routes.listVerifiers, { params })
        : await hub.call(routes.changeVerifiers, { params, body: body() });
    return { json: answer, text: formatVerifiers(answer.verifiers, context.view) };
  },
});

function formatVerifiers(verifiers: readonly VerifierRow[], view: View): string[] {
  if (verifiers.length === 0) return ['No verifiers without an agent.'];
  const columns = [{ title: 'NAME' }, { title: 'HEADER' }, { title: 'URL', elastic: 20 }];
  return formatTable(
    columns,
    verifiers.map(({ name, header, url }) => ({ cells: [name, header, url] })),
    view.width,
  );
}
