/** The rows of `metricTable` for versions of secrets that the hub does not expect. `token`: the label of a shared token. */
export function versionMetrics(token: string) {
  return {
    rollcall_hosts_reverted: {
      type: 'gauge',
      help: 'Hosts that use an older version of a secret than they had; `rollcall secret show` names them. If verified is false, a caller only claimed the name of the host.',
      labels: { secret: ['master', token], verified: ['true', 'false'] },
    },
    rollcall_hosts_ahead: {
      type: 'gauge',
      help: 'Hosts that report newer tokens than the hub knows, as after a restore; `rollcall secret show` names them.',
      labels: { secret: [token] },
    },
    rollcall_rotation_lost: {
      type: 'gauge',
      help: '1 if a restore lost a rotation, so that the current version ends and nothing replaces it; `rollcall secret show` names the next command.',
      labels: { secret: ['master', token] },
    },
    rollcall_hosts_rejection_unconfirmed: {
      type: 'gauge',
      help: 'Hosts that have not confirmed that they reject a disabled version of a shared token; `rollcall secret show` names them.',
      labels: { secret: [token] },
    },
  } as const;
}
