import { expect, it } from 'vitest';
import { parseClient } from './replies.ts';

it.each([
  ['d4ba65ca8474407395a0a8daa0956897', '*'],
  ['mail:0f8fad5b-d9cb-469f-a165-70867728950e', 'mail:*'],
  ['worker-2', 'worker-2'],
])('the client %s is the caller %s, also after a restart', (name, program) => {
  expect(parseClient(`id=7 addr=127.0.0.1:4000 name=${name} user=app`).program).toBe(program);
});
