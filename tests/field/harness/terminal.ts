/** Types a command on a terminal of a host, and answers its questions. */
import { randomUUID } from 'node:crypto';
import { stripVTControlCharacters } from 'node:util';
import type { Host } from './hosts.ts';
import type { Site } from './site.ts';

/** What to type at a question. The first that matches applies. It sees the output since the last answer, on one line. `$1` types its group. */
export type Answers = readonly (readonly [question: RegExp, answer: string])[];

export interface Typed {
  readonly status: number;
  readonly output: string;
  readonly questions: number;
}

const COMMAND_MS = 900_000;
/** A prompt leaves the cursor in its line. */
const PROMPT = /[?:\]] $/;

/** Rejects at a question without an answer. */
export async function typeOnTerminal(
  site: Pick<Site, 'until'>,
  host: Pick<Host, 'name' | 'run' | 'read' | 'write'>,
  command: string,
  answers: Answers,
): Promise<Typed> {
  const base = `/root/.terminal-${randomUUID()}`;
  host.write(`${base}.sh`, `stty cols 120; ${command}`);
  await host.run(`mkfifo ${base}.in; touch ${base}.out ${base}.status
    setsid sh -c 'script -qefc "sh ${base}.sh" /dev/null <> ${base}.in > ${base}.out; echo $? > ${base}.status' > /dev/null 2>&1 < /dev/null &`);
  const read = (): string => stripVTControlCharacters(host.read(`${base}.out`)).replaceAll('\r', '');
  let answered = 0;
  let questions = 0;
  const findStatus = async (): Promise<string | false> => {
    const status = host.read(`${base}.status`).trim();
    const output = read();
    if (status !== '') return status;
    if (output.length <= answered || !PROMPT.test(output)) return false;
    const question = output.slice(answered).replaceAll(/\s+/g, ' ');
    const [pattern, reply] = answers.find(([one]) => one.test(question)) ?? [];
    const answer = reply === '$1' ? pattern?.exec(question)?.[1] : reply;
    if (answer === undefined) throw new Error(`The operator cannot answer \`${command}\`:\n${output}`);
    [answered, questions] = [output.length, questions + 1];
    host.write(`${base}.in`, `${answer}\n`);
    return false;
  };
  const status = Number(await site.until(`\`${command}\` ends on ${host.name}`, findStatus, COMMAND_MS));
  const output = read().trim();
  await host.run(`rm ${base}.*`);
  return { status, output, questions };
}
