/** Errors of the admission webhook. */
// biome-ignore format: one row, one line
export const admissionRows = {
  // --- Admission webhook
  admission_listen_failed: [409, 2, 'The admission webhook cannot listen.', 'Choose a free port with --listen, or with webhook.port in the chart.'],
  pod_not_wrapped: [400, 2, 'A pod with the annotation rollcall/run starts without `rollcall run`.', 'Follow the instructions in the pod’s annotation rollcall/not-wrapped. If that annotation is missing, check webhook.enabled and the webhook’s pods. Then restart the workload. See docs/guides/run-in-a-pod.md.'],
} as const;
