/** Errors of pods that use a token, and of a hub in a pod. */
import { decide, type Remedy, wait } from '../remedies/remedy.ts';

// biome-ignore format: one row, one line
export const kubernetesRows = {
  // --- Kubernetes
  export_copy_differs: [400, 2, 'The copy on standard input differs from the hub’s file. Nothing was deleted.', 'Export the file again. Use `kubectl exec` without `-t` to export, and with `-i` to delete.'],
  jobs_running: [409, 3, 'Jobs that started with an earlier value of the Secret are still running.', wait`Wait until they end.` as Remedy, 'retry'],
  pod_not_reached: [409, 3, 'A service mesh keeps the agent from proving which pod answers.', 'Let the agent reach that port of each pod by its address: allow plain connections to the port, and run the agent without a sidecar.', 'retry'],
  pod_refuses_agent: [409, 3, 'A pod does not have the public key of this agent.', 'Mount the whole Secret that this agent writes, without subPath or items. The agent adds the key rollcall.pub to it.', 'retry'],
  pods_outdated: [409, 3, 'Pods still have an earlier value of the Secret.', 'Restart these pods. To let the agent do that, annotate their workloads with rollcall/restart=true if the Secret is adopted. Otherwise, list them in restart_workloads, and let the agent get and patch them.', 'retry'],
  pods_updating: [409, 3, 'The kubelet may not have given pods the current value of the Secret yet.', wait`Wait. By default, this takes at most 100 seconds.` as Remedy, 'retry'],
  rollout_failed: [409, 3, 'A workload has a pod that does not become ready or stay up, so no further workload restarts.', decide`Fix the cause, or roll the rotation back. Then delete that pod if it stays down.` as Remedy, 'retry'],
  rollout_unfinished: [409, 3, 'A workload has not finished its restart.', wait`Wait, or find the cause in the events of its pods.` as Remedy, 'retry'],
} as const;
