/** The advice as string templates, which programs written for releases up to 0.6.0 use. */

import { formatText, type Subject } from '../remedies/fill.ts';
import { shellWord } from '../remedies/fix.ts';
import type { Placeholder, Text } from '../remedies/remedy.ts';
import { HOST, HOST_AND_PLACE, SECRET, SERVICE_ID } from '../remedies/steps.ts';
import type { HostProblemCode } from '../rotation/index.ts';
import { adviceOf } from '../wording/choose-advice.ts';
import { blockerAdvice } from '../wording/explanations.ts';
import type { Problem } from '../wording/problem.ts';
import { fillFacts } from '../wording/problems.ts';
import { subjectOf } from '../wording/subjects.ts';

type Explanations = Readonly<Record<HostProblemCode, readonly [sentence: string, fix: string]>>;

/** The cause and the remedy of each blocker, as templates for `fillIn`. */
export const explanations: Explanations = /* @__PURE__ */ listExplanations();

function listExplanations(): Explanations {
  const entries = Object.entries(blockerAdvice).map(([code, [cause, { text }]]) => [
    code,
    [cause, toTemplate(text, {})],
  ]);
  return Object.fromEntries(entries) as Explanations;
}

/** Returns the cause and the remedy of a problem, as templates for `fillIn`. Commands are in backticks. */
export function templatesOf(problem: Problem): readonly string[] {
  const [cause, { text }] = adviceOf(problem);
  const advice = toTemplate(text, subjectOf({ ...problem, names: [] }, ''));
  return advice === '' ? [cause] : [cause, advice];
}

/** Returns the text with a placeholder for each name that `subject` lacks, in the form that `fillIn` replaces. */
function toTemplate(text: Text, subject: Subject): string {
  const formatWord = (word: string | Placeholder): string => {
    const filled = formatText([word], subject);
    if (typeof word === 'string' || filled !== word.label) return shellWord(filled);
    if (word.fact === 'awaitedHost') return '{waitsFor}';
    return word.fact === 'place' && subject.place === undefined && word.label !== 'PROGRAM' ? '{place}' : word.label;
  };
  const formatPart = (part: Text[number]): string =>
    typeof part === 'object' && 'command' in part
      ? `\`${['rollcall', part.command, ...part.args.map(formatWord)].join(' ')}\``
      : formatText([part], subject);
  return text.map(formatPart).join('');
}

/** Replaces the facts in braces, and the placeholders for the secret and the affected host. */
export function fillIn(template: string, problem: Problem, secret: string, nowMs: number): string {
  const subject = subjectOf(problem, secret);
  const named = template.replaceAll(/\b(?:SECRET|HOST(?:\/NAME|:PLACE)?)\b/g, (label) => {
    const placeholder = [SECRET, HOST, SERVICE_ID, HOST_AND_PLACE].find((one) => one.label === label);
    return shellWord(formatText([placeholder ?? label], subject));
  });
  return fillFacts(named, problem, secret, nowMs);
}
