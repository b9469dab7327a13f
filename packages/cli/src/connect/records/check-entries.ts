/** The drop-ins of the agent that each contain one check. */

import { generatedText, readAgentConfig } from '@rollcall/protocol';
import { type CheckConfig, checkList } from '@rollcall/protocol/internal/checks';
import { dropInDirectoryOf } from '../../config/agent-config.ts';
import type { ConfigFile } from '../../config/config-files.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Connection } from './connection.ts';

export interface CheckEntry extends ConfigFile {
  readonly config: CheckConfig;
}

/** Returns the drop-in for a check. */
export function checkEntryOf({ main }: AgentSetup, config: CheckConfig): CheckEntry {
  const values: Readonly<Record<string, unknown>> = { ...config };
  const lines = Object.entries(checkList.items)
    .filter(([field]) => values[field] !== undefined)
    .map(([field, { key }], at) => `  ${at === 0 ? '-' : ' '} ${key}: ${JSON.stringify(values[field])}`);
  return { config, path: `${dropInDirectoryOf(main.file)}/${config.name}.yaml`, text: generatedText('checks:', lines) };
}

/** Returns the checks that `service connect` has written. */
export function readCheckEntries({ dropIns }: AgentSetup): CheckEntry[] {
  return dropIns.flatMap(({ file: path, text }) => {
    const [config] =
      (text.startsWith(generatedText('checks:')) && readAgentConfig({ file: path, text }, {}).checks) || [];
    return config === undefined ? [] : { config, path, text };
  });
}

/** Returns the checks of the secrets that a unit gets by a reload. No connection lists those, so no planned rotation restarts it. */
export function listReloadedChecks(setup: AgentSetup, unit: string, connections: readonly Connection[]): CheckConfig[] {
  const restarted = connections.find((one) => one.unit === unit)?.secrets ?? [];
  return readCheckEntries(setup)
    .map(({ config }) => config)
    .filter((check) => check.unit === unit && !restarted.includes(check.secret));
}
