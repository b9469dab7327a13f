/** Turns the steps of a remedy into commands, and its text into a sentence, with the names that a finding supplies. */
import { type Fix, formatFix } from './fix.ts';
import type { Fact, Placeholder, Step, Text } from './remedy.ts';

export interface Subject extends Partial<Readonly<Record<Fact, string | undefined>>> {
  /** The command that starts the rotation, if none is running. Only that command can then exclude a host. */
  readonly start?: Fix | undefined;
}

/** Hosts and callers choose most names. A safe name is not a flag, and has no backtick, brace or control character. */
const SAFE_NAME = /^[\w/:][\w ./@:+=,;()-]*$/;

/** Returns the command of a step. It has `needsPerson` if the step has, or if a placeholder or its host stays unknown. */
export function fillStep(step: Step, subject: Subject): Fix {
  const { command, args: words } = adaptToStart(step, subject);
  const isUnknown = (word: string | Placeholder): word is Placeholder =>
    typeof word !== 'string' && lookUp(word, subject) === undefined;
  const args = words.filter((word) => !(isUnknown(word) && word.isOptional === true));
  const lacksStartValue = command !== step.command && subject.start?.needsPerson === true;
  const host = step.on === 'hub' ? undefined : subject[step.on];
  const hasUnknownArgument = args.some(isUnknown);
  const hasUnknownHost = step.on !== 'hub' && host === undefined;
  return {
    ...(host !== undefined && { host }),
    command,
    args: args.map((word) => fillWord(word, subject)),
    ...((step.needsPerson === true || hasUnknownArgument || hasUnknownHost || lacksStartValue) && {
      needsPerson: true,
    }),
  };
}

/** Returns the text with its commands in backticks. An unknown name stays a placeholder, and so do facts in braces. */
export function formatText(text: Text, subject: Subject = {}): string {
  const format = (part: Text[number]): string =>
    typeof part === 'object' && 'command' in part
      ? `\`${formatFix(fillStep(part, subject))}\``
      : fillWord(part, subject);
  return text.map(format).join('');
}

function adaptToStart(step: Step, { start }: Subject): Pick<Step, 'command' | 'args'> {
  const [, excluded] = step.args;
  if (start === undefined || step.command !== 'rotation exclude' || excluded === undefined) return step;
  return { command: start.command, args: [...start.args, '--exclude', excluded] };
}

function fillWord(word: string | Placeholder, subject: Subject): string {
  return typeof word === 'string' ? word : (lookUp(word, subject) ?? word.label);
}

function lookUp({ fact }: Placeholder, subject: Subject): string | undefined {
  const value = fact && subject[fact];
  return value !== undefined && SAFE_NAME.test(value) ? value : undefined;
}
