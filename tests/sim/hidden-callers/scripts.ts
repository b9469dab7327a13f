/** The scripts of the scenario `hidden-callers`. Together they have every integration and every outage. */
import type { Integration } from '../machines/service.ts';
import type { Script } from '../scripts/script.ts';

function script(stop: 'stopped' | 'killed', integrations: readonly Integration[]): Script {
  return {
    name: stop,
    choices: { stop, integrations, ...(stop === 'stopped' && { hasMaintenance: true }) },
    events: [
      ...integrations.map((integration) => `a hidden caller was fixed: ${integration}`),
      ...['a service', 'an agent', 'the hub'].map((what) => `fault: ${what} is ${stop}`),
    ],
  };
}

export const hiddenCallerScripts: readonly Script[] = [
  script('stopped', ['library', 'check call']),
  script('killed', ['proxy', 'own check']),
];
