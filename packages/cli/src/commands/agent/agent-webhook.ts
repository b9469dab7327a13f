/** `rollcall agent webhook`: the admission webhook of the Helm chart. */
import { readListen } from '../../run/read-options.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Verb } from '../../verb.ts';

interface WebhookFlags {
  readonly agent: string;
  readonly image: string;
  readonly pullSecret?: readonly string[];
  readonly listen?: string;
}

const DEFAULT_LISTEN = ':10250';

export const webhookVerb: Verb = defineVerb<WebhookFlags>({
  usage: 'webhook <service>',
  summary: 'Run the admission webhook for Kubernetes',
  details:
    'The Helm chart runs this command. <service> is the webhook’s Kubernetes Service, written as NAMESPACE/NAME. The webhook stores its certificate in the Secret with the same name, and in the MutatingWebhookConfiguration NAME.NAMESPACE. It does not connect to the hub.',
  examples: [
    'rollcall agent webhook rollcall/rollcall-webhook --image rollcall:0.7.0 \\',
    '    --agent system:serviceaccount:rollcall:rollcall-agent',
  ],
  options: [
    {
      flags: '--agent <user>',
      description: 'Kubernetes user of the agent, which may change the tokens in adopted Secrets',
      required: true,
    },
    {
      flags: '--image <image>',
      description: 'Rollcall image for pods that start through `rollcall run`',
      required: true,
    },
    { flags: '--pull-secret <name>', description: 'image pull secret for --image', repeats: true },
    {
      flags: '--listen <address>',
      description: `address to which the Kubernetes API server connects (default: ${DEFAULT_LISTEN})`,
    },
  ],
  run: async ({ io, progress }, [service = ''], { agent, image, pullSecret = [], listen = DEFAULT_LISTEN }) => {
    const [, namespace, name] = /^([a-z0-9-]+)\/([a-z0-9-]+)$/.exec(service) ?? [];
    if (namespace === undefined || name === undefined) throw usageError('the Service must be NAMESPACE/NAME');
    const settings = { namespace, name, agent, image, pullSecrets: pullSecret, listen: readListen('--listen', listen) };
    const { runWebhook, stopOnSignals } = await import('@rollcall/agent/internal/webhook');
    const { runSyntax } = await import('./run-syntax.ts');
    await runWebhook({ ...settings, syntax: runSyntax, clock: io.clock, log: progress }, stopOnSignals().signal);
    return { json: { stopped: true }, text: ['The webhook has stopped.'] };
  },
});
