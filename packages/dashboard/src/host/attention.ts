import type { AttentionReason } from '@rollcall/protocol';

interface Attention {
  readonly tone: 'warn' | 'bad';
  readonly label: string;
  readonly meaning: string;
  /** HOST is a placeholder for the host's id. */
  readonly fix: string;
}

const askAgent = 'Run `rollcall agent status` on the host, and fix what it reports.';

/** Why a host needs an operator, the most urgent first. */
export const attentions: Readonly<Record<AttentionReason, Attention>> = {
  unreadable: {
    tone: 'bad',
    label: 'Corrupt records',
    meaning: 'The hub does not trust its database records of the host.',
    fix: 'To see which records are damaged and how to repair them, run `rollcall host show HOST`.',
  },
  cloned: {
    tone: 'bad',
    label: 'Cloned',
    meaning: 'Two machines send heartbeats with the same identity. Both keep access and receive secrets until you act.',
    fix: 'The record `host.cloned` under History lists both addresses. The copy is usually the one listed as `startedLater` or `outdated`, but check both machines. Meanwhile, Suspend makes the hub refuse both until you resume the host. Stop the agent on the copy and delete its state directory. If the copy is not yours, evict the host and rotate its shared tokens.',
  },
  copied_disk: {
    tone: 'bad',
    label: 'Copied disk',
    meaning: 'A machine with outdated state authenticated with the host’s key, so the disk was copied or restored.',
    fix: 'If only one machine has the disk, run `rollcall pin rotate HOST --unfreeze`. Otherwise, evict the host and rotate its shared tokens.',
  },
  reverted: {
    tone: 'bad',
    label: 'Reverted',
    meaning: 'The host has gone back to an older version of a secret.',
    fix: 'Update the image or configuration that contains the old value.',
  },
  auth_failing: {
    tone: 'bad',
    label: 'Authentication fails',
    meaning: 'The hub refuses heartbeats that claim to come from this host, and receives no valid ones.',
    fix: askAgent,
  },
  agent_too_old: {
    tone: 'bad',
    label: 'Agent too old',
    meaning: 'The agent cannot work with this hub. The host keeps its tokens, but gets no new ones.',
    fix: 'Upgrade Rollcall on the host and restart the agent.',
  },
  pending_key: {
    tone: 'warn',
    label: 'Key change',
    meaning: 'The host published a key that differs from its pinned key.',
    fix: 'Approve the key only if `rollcall agent status` on the host shows the same fingerprint, and you reinstalled the host, restored it or reset its key. Otherwise, follow docs/guides/recover-a-host.md#reinstalled.',
  },
  recovery_needs_approval: {
    tone: 'warn',
    label: 'Recovery requested',
    meaning: 'A machine with the host’s key asks for current credentials.',
    fix: 'Approve the recovery only if the host is offline, the machine is yours, and its disk was not stolen.',
  },
  refuses_delivery: {
    tone: 'warn',
    label: 'Delivery rejected',
    meaning: 'The host rejected a secret that the hub sent.',
    fix: askAgent,
  },
  token_file_problem: {
    tone: 'warn',
    label: 'Token file problem',
    meaning: 'The agent cannot update a token file, or reload the program that reads it.',
    fix: askAgent,
  },
  unusable_key: { tone: 'warn', label: 'Invalid key', meaning: 'The host published an invalid key.', fix: askAgent },
  renewal_overdue: {
    tone: 'warn',
    label: 'Renewal overdue',
    meaning: 'The host has not renewed its certificate in time.',
    fix: askAgent,
  },
  clock_unsynchronized: {
    tone: 'warn',
    label: 'Wrong clock',
    meaning: 'The host’s clock differs from the hub’s.',
    fix: 'Synchronize the host’s clock.',
  },
  stale: {
    tone: 'warn',
    label: 'Offline',
    meaning: 'The hub receives no heartbeats from the host.',
    fix: 'Check that the machine is up, then run `rollcall agent status` on it.',
  },
};

export const attentionReasons = Object.keys(attentions) as AttentionReason[];
