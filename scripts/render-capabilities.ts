/** Renders docs/reference/credentials.md from the table of capabilities. */
import {
  type Capability,
  type CredentialKind,
  capabilities,
  credentialKinds,
  whyUnsupported,
} from '@rollcall/core/internal/capabilities';

const capabilityLabels: Readonly<Record<Capability, string>> = {
  plan: 'Plan',
  rotate: 'Rotate',
  rehearse: 'Rehearse',
  schedule: 'Schedule',
  roll_back: 'Roll back',
  leak: 'Revoke after a leak',
  restore: 'Recover after a restore',
  host_loss: 'Continue without a lost host',
  delete: 'Delete',
};

function labelOf(kind: CredentialKind): string {
  return kind.replaceAll('_', ' ').replace(/^./, (first) => first.toUpperCase());
}

const row = (...cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
const head = (...cells: readonly string[]): string => `${row(...cells)}\n|${'---|'.repeat(cells.length)}`;

export function renderCapabilities(): string {
  const support = capabilities.map((capability) =>
    row(
      capabilityLabels[capability],
      ...credentialKinds.map((kind) => (whyUnsupported(kind, capability) ? '**no**' : 'yes')),
    ),
  );
  const refusals = credentialKinds.flatMap((kind) =>
    capabilities.flatMap((capability) => {
      const why = whyUnsupported(kind, capability);
      return why ? row(labelOf(kind), capabilityLabels[capability], `\`${why.code}\``, why.reason) : [];
    }),
  );
  return `# Kinds of credentials

<!-- Written by \`npm run docs\` from packages/core/src/secret-kinds. Change those files, not this one. -->

The first table shows which operations Rollcall supports for each kind of credential.

A token that an agent writes to a [secret manager](../guides/secret-stores.md) counts as a shared token. A PostgreSQL login, and a key
that your own command creates, are issued credentials: an [issuer](issuers.md), which is part of one agent, creates and disables them.
What the hub can recover after it is restored from a backup [depends on the kind](../operations/backup.md#what-a-restore-recovers).

${head('Operation', ...credentialKinds.map((kind) => labelOf(kind)))}
${support.join('\n')}

The hub refuses an unsupported operation when you request or schedule it:

${head('Kind', 'Operation', 'Error', 'Reason')}
${refusals.join('\n')}
`;
}
