/** `rollcall service pause` and `rollcall service resume`. */
import { formatPaused, formatResumed } from '../../output/service-pause.ts';
import { pauseProgram, resumeProgram } from '../../pause/change-pause.ts';
import { type AgentChoice, agentOptions, choiceFlags, readSetup } from '../../services/local-agent.ts';
import { defineVerb } from '../../verb.ts';

export const pauseVerb = defineVerb<AgentChoice>({
  usage: 'pause <name>',
  summary: 'Stop the agent from updating one program',
  details:
    '<name> is a unit, a Compose service, a file or the name of a service. While the program is paused, the agent does not write its files, reload it, restart it or run its check command, even after a leak. Planned rotations wait until you resume the program. Programs that share a file or a reload action are paused together. This command also works while the hub or the agent is down.',
  examples: ['rollcall service pause web.service', 'rollcall service pause /etc/rsync.pass'],
  options: agentOptions,
  run: async (context, [name = ''], options) => {
    const change = await pauseProgram(context, await readSetup(context, options), name);
    return { json: { ...change }, text: formatPaused(change, choiceFlags(options), context.view) };
  },
});

export const resumeVerb = defineVerb<AgentChoice>({
  usage: 'resume <name>',
  summary: 'Let the agent update a paused program again',
  details:
    'If the program’s files contain an earlier version of the secret, the agent replaces it with the current version, and reloads or restarts the program as usual.',
  examples: ['rollcall service resume web.service'],
  options: agentOptions,
  run: async (context, [name = ''], options) => {
    const change = await resumeProgram(context, await readSetup(context, options), name);
    return { json: { ...change }, text: formatResumed(change, choiceFlags(options), context.view) };
  },
});
