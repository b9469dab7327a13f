/** The hub's settings for its webhook. */
import type { ConfigOf } from './config-file.ts';
import { path } from './config-kinds.ts';

export const webhookConfigTable = {
  webhookUrlFile: {
    key: 'webhook_url_file',
    kind: path,
    isLive: false,
    about: 'File with the URLs to notify, one on each line as `[OWNER:] [FORMAT] URL`; mode 0600.',
    example: '/etc/rollcall/webhook-url',
  },
  webhookSecretFile: {
    key: 'webhook_secret_file',
    kind: path,
    isLive: false,
    about:
      'File with the base64 secret with which the hub signs webhook requests; mode 0600. Not needed for chat tools.',
    example: '/etc/rollcall/webhook-secret',
  },
} as const;

export type WebhookConfig = ConfigOf<typeof webhookConfigTable>;

export function findWebhookProblems({ webhookUrlFile, webhookSecretFile }: WebhookConfig): string[] {
  const isComplete = webhookUrlFile !== undefined || webhookSecretFile === undefined;
  return isComplete ? [] : ['webhook_secret_file: needs webhook_url_file'];
}
