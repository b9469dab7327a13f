import { expect, it } from 'vitest';
import { evaluateAnswers, type ProgramAnswers, recordAnswer, routeOf } from './program-answers.ts';

/** The status at the start, then `PATH=STATUS` for each request. */
function answersOf(text: string): ProgramAnswers {
  const [ready, ...requests] = text.split(' ');
  const answers: ProgramAnswers = { readyStatus: Number(ready), routes: new Map(), hasPassed: false };
  for (const [path = '', status] of requests.map((one) => one.split('=')))
    recordAnswer(answers, routeOf('GET', path), Number(status));
  return answers;
}

it.each([
  ['404', undefined, 'fine'],
  ['401', undefined, 'doubtful'],
  ['200 /a=403 /b=404', undefined, 'doubtful'],
  ['401 /a=200 /admin=401 /admin=401 /admin=401', '401 /a=200', 'fine'],
  ['403', '404', 'worse'],
  ['404 /a=401 /b=401 /c=403', '404', 'worse'],
  ['404 /a=401 /b=401', '404', 'doubtful'],
  ['401 /a=401 /b=401 /c=401', '401', 'doubtful'],
  ['404 /admin=401 /admin=401 /admin=401', '404 /a=200 /admin=401', 'doubtful'],
  [`200 /open=200${' /a=401'.repeat(3)}`, '200 /a=200 /a=401', 'fine'],
  [`200 /open=200${' /a=401'.repeat(10)}`, '200 /a=200 /a=401', 'fine'],
  [`200${' /a=401'.repeat(10)}`, '200 /a=200 /a=401', 'doubtful'],
  ['200 /open=200 /a/1=401 /a/2=401 /a/3=401', '200 /a/9=200', 'worse'],
  ['200 /open=200 /a=403 /a=403 /a=403', '200 /a=200', 'fine'],
  ['200 /a=200 /a=401 /a=401 /a=401', '200 /a=200', 'fine'],
])('takes the answers %s after %s as %s', (now, before, verdict) => {
  expect(evaluateAnswers(answersOf(now), before === undefined ? undefined : answersOf(before))).toBe(verdict);
});
