/** Errors of secret stores. */
import { type Remedy, repair } from '../remedies/remedy.ts';
import { onHub } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const storeRows = {
  // --- Secret stores
  store_misconfigured: [400, 2, 'The settings for a store are incomplete or wrong.', 'Correct the setting that this error reports. See docs/guides/secret-stores.md.'],
  store_unreachable: [503, 1, 'A store is unreachable, unavailable or throttling requests.', 'Check the network and the store. An agent retries automatically.', 'retry'],
  store_denied: [403, 1, 'A store denied access.', 'Check the credentials and their permissions: docs/reference/platform-credentials.md. An agent retries automatically.'],
  store_refused: [502, 1, 'A store or its command refused a request.', 'Fix the reported cause, which an agent also writes to its log. An agent retries automatically.', 'retry'],
  store_modified: [409, 3, 'A store contains a value that the agent did not write. The agent did not overwrite it.', 'Stop whatever else writes to the store. Then restore the previous value, or set the value to `rollcall-$(openssl rand -hex 16)`, a placeholder that the agent overwrites.'],
  store_reverted: [409, 3, 'The current value keeps being deleted or reset in a store.', repair('external')`Stop the tool that deletes or resets the secret. After a restore from a backup, first follow the steps that ${onHub('status')} shows. Then wait up to an hour, or set the value to \`rollcall-$(openssl rand -hex 16)\`, a placeholder that the agent overwrites.` as Remedy],
  store_record_unusable: [500, 1, 'The agent cannot read or write the file in which it records what it wrote to a store.', 'Check the disk of the state directory. If the file is damaged, remove it, and disable the store\'s earlier versions yourself.', 'retry'],
  store_value_missing: [404, 2, 'The store has no such value.', 'Check the URI and --key, and that the latest version is enabled. Write a Vault path as for `vault kv get`, without data/.'],
} as const;
