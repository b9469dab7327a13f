import { expect, it } from 'vitest';
import { createHubWaitNotice } from '../commands/agent/agent-join.ts';

it.each([
  [10_000, 1],
  [2_000, 0],
])('a hub that answers after %i ms causes %i notices', (answersAtMs, expected) => {
  let nowMs = 0;
  const said: string[] = [];
  const notice = createHubWaitNotice({ monotonic: () => nowMs }, (line) => void said.push(line));
  for (; nowMs < 20_000; nowMs += 200) notice({ hubReachable: nowMs >= answersAtMs });
  expect(said).toHaveLength(expected);
});
