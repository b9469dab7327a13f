/** What `rollcall service connect` shares with the agent, so that both run a check and read its results in the same way. */
export { listIssuedSecrets, readStoredValues } from '../adapters/checks/inspect-set-journal.ts';
export { fetchMetrics, readMetric } from '../adapters/checks/read-metric.ts';
export { reloadNow } from '../adapters/checks/reload-now.ts';
export { runCheck } from '../adapters/checks/run-check.ts';
export { makeFileLike } from '../adapters/managed-files/with-file.ts';
export type { CheckCommand } from '../checks/check-ports.ts';
export { createWrongValue } from '../checks/check-values.ts';
export { isSuccess, type RunCheck, testValues } from '../checks/test-values.ts';
export { calibrate } from '../checks/usage-metric.ts';
export { createProbeMarks } from '../listener/probe-marks.ts';
export { renderTrial, type TrialContents } from '../managed-files/trial-contents.ts';
