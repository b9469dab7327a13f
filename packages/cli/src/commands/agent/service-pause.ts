/** `rollcall service pause` and `rollcall service resume`. */
import { formatPaused, formatResumed } from '../../output/service-pause.ts';
import { pauseProgram, resumeProgram } from '../../pause/change-pause.ts';
import { type AgentChoice, agentOptions, choiceFlags, readSetup } from '../../services/local-agent.ts';
import { defineVerb } from '../../verb.ts';

export const pauseVerb = defineVerb<AgentChoice>({
  usage: 'pause <name>',
  summary: 'Stop the agent from touching one program',
  details:
    'Takes a unit, a Compose service, a file or the name of a service. The agent no longer writes its files, reloads it, restarts it or runs its check, even after a leak. Programs that share a file or a reload are paused together. Works while the hub or the agent is down. Planned rotations wait until you resume it.',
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
    'The agent replaces an earlier version in the files with the current one, and reloads or restarts the program as usual.',
  examples: ['rollcall service resume web.service'],
  options: agentOptions,
  run: async (context, [name = ''], options) => {
    const change = await resumeProgram(context, await readSetup(context, options), name);
    return { json: { ...change }, text: formatResumed(change, choiceFlags(options), context.view) };
  },
});
