/** An agent process that reports its processor time and its memory. */
import { runAgent } from '@rollcall/agent';
import { answerParent } from '../heartbeat/process.ts';
import { cpuMs } from '../measure.ts';

const { wakeups, ...options } = JSON.parse(process.argv[2] ?? '');
let heartbeats = 0;

const answers = { usage: () => ({ cpuMs: cpuMs(), residentBytes: process.memoryUsage.rss(), heartbeats }) };
export type AgentAnswers = typeof answers;
answerParent(answers);

await runAgent(
  { ...options, logLevel: 'error', scanProcesses: 'none' },
  {
    wakeups,
    onState: (state) => {
      heartbeats = state.heartbeats.get('ok') ?? 0;
    },
  },
);
