import type { AgentStatusAnswer } from '@rollcall/protocol';
import type { View } from './page.ts';

/** The times in an agent's status come from the agent's clock, so their ages are measured against that clock. */
export function byAgentClock({ now }: AgentStatusAnswer, view: View): View {
  return now === undefined ? view : { ...view, nowMs: Date.parse(now) };
}
