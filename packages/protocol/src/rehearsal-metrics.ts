/** The rows of `metricTable` for rehearsals. `secret`: the values of that label. */
export function rehearsalMetrics(secret: readonly string[]) {
  return {
    rollcall_rehearsal_running: {
      type: 'gauge',
      help: '1 while a rehearsal of this shared token runs. The metrics of rotations leave out rehearsals.',
      labels: { secret },
    },
    rollcall_rehearsal_findings: {
      type: 'gauge',
      help: 'Findings of the latest rehearsal with a result; `rollcall rotation rehearsals NAME` lists them.',
      labels: { secret },
    },
    rollcall_rehearsal_overdue: {
      type: 'gauge',
      help: '1 if a rehearsal is an hour late to start, or to end a phase; `rollcall rotation calendar` says why.',
      labels: { secret },
    },
  } as const;
}
