/** Errors of pods that use a token, and of a hub in a pod. */
import { decide, type Remedy, wait } from '../remedies/remedy.ts';

// biome-ignore format: one row, one line
export const kubernetesRows = {
  // --- Kubernetes
  export_copy_differs: [400, 2, 'The copy on standard input differs from the hub’s file. Nothing was deleted.', 'Export the file again. Use `kubectl exec` without `-t` to export, and with `-i` to delete.'],
  jobs_running: [409, 3, 'Jobs that started with an earlier value of the Secret are still running.', wait`Wait until they finish.` as Remedy, 'retry'],
  pod_not_reached: [409, 3, 'A service mesh prevents the agent from verifying which pod answers its requests.', 'Let the agent connect directly to that port at each pod’s IP address: allow plaintext connections to the port, and run the agent without a sidecar.', 'retry'],
  pod_refuses_agent: [409, 3, 'A pod does not have the public key of this agent.', 'Mount the whole Secret that this agent writes, without subPath or items. The agent adds the key rollcall.pub to that Secret.', 'retry'],
  pods_outdated: [409, 3, 'Pods are still using an earlier value of the Secret.', 'Restart these pods, or let the agent restart them. If the Secret is adopted, annotate their workloads with rollcall/restart=true. For any other Secret, list the workloads in restart_workloads, and grant the agent the get and patch permissions on them.', 'retry'],
  pods_updating: [409, 3, 'The kubelet may not have delivered the current value of the Secret to the pods yet.', wait`Wait. By default, this takes at most 100 seconds.` as Remedy, 'retry'],
  rollout_failed: [409, 3, 'A workload has a pod that does not become ready or stay up, so the agent restarts no more workloads.', decide`Fix the cause, or roll the rotation back. Then delete that pod if it stays down.` as Remedy, 'retry'],
  rollout_unfinished: [409, 3, 'A workload has not finished its restart.', wait`Wait, or find the cause in the events of its pods.` as Remedy, 'retry'],
} as const;
