/** `rollcall agent wait`: delays the start of a program until its token files are current. */
import { RollcallError } from '@rollcall/core/errors';
import type { AgentStatusAnswer, TokenFileStatus } from '@rollcall/protocol';
import { type StateOptions, stateDirOf, stateOption } from '../../config/agent-state.ts';
import { durationOption } from '../../input/time-option.ts';
import { loadAgent } from '../../optional-package.ts';
import { formatFields, type View, wrap } from '../../output/page.ts';
import { tokenFileFields } from '../../output/token-files.ts';
import { isAgentUnavailable } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Result } from '../../verb.ts';

/** How often `rollcall agent wait` asks the agent. */
const AGENT_WAIT_INTERVAL_MS = 100;

const DEFAULT_TIMEOUT = '30s';

export const wait = defineVerb<StateOptions & { readonly timeout?: string; readonly joined?: boolean }>({
  usage: 'wait [token-file...]',
  summary: 'Wait until the token files are current',
  details:
    'Run this command before a program starts. Without arguments, it waits for all token files. If the timeout expires and the files exist, it prints a warning and exits 0, so that a host can boot while the hub is down. If a file is still missing, it exits 3.',
  examples: ['rollcall agent wait', 'rollcall agent wait web --timeout 1m'],
  options: [
    stateOption,
    { flags: '--joined', description: 'only wait until the host has joined; exit 3 if it has not' },
    { flags: '--timeout <duration>', description: `how long to wait (default: ${DEFAULT_TIMEOUT})` },
  ],
  run: async ({ io, view }, names, options) => {
    const { timeout = DEFAULT_TIMEOUT } = options;
    const endMs = io.clock.monotonic() + durationOption('--timeout', timeout);
    if (options.joined && names.length > 0) throw usageError('--joined cannot be combined with names of token files');
    const agent = await loadAgent(io);
    for (;;) {
      const isLastAttempt = io.clock.monotonic() >= endMs;
      try {
        const status = await agent.readAgentStatus(stateDirOf(io, options));
        const [isDone, result] = options.joined ? evaluateJoin(status, view) : evaluateTokenFiles(status, names, view);
        if (isDone || isLastAttempt) return result;
      } catch (error) {
        // The agent may be starting at the same time.
        if (isLastAttempt || !isAgentUnavailable(error)) throw error;
      }
      await io.clock.sleep(AGENT_WAIT_INTERVAL_MS);
    }
  },
});

type Judged = readonly [isDone: boolean, result: Result];

/** A host that has joined keeps its keys, so this needs no hub after a restart. */
function evaluateJoin({ host, held, problems }: AgentStatusAnswer, view: View): Judged {
  if ('master' in held) return [true, { json: { joined: true, host }, text: [`${host} has joined.`] }];
  const causes = problems.flatMap(({ code, hint }) => wrap(`${code}: ${hint}`, view.width));
  return [false, { json: { joined: false, problems }, text: ['The host has not joined yet.', ...causes], exit: 3 }];
}

function evaluateTokenFiles(
  { tokenFiles: all = [], lastAnswerAt }: AgentStatusAnswer,
  names: readonly string[],
  view: View,
): Judged {
  const tokenFiles = choose(all, names);
  if (!tokenFiles.every(({ current }) => current)) return [false, timedOut(tokenFiles, lastAnswerAt, view)];
  return [true, { json: { current: true, tokenFiles }, text: ['The token files are current.'] }];
}

function choose(tokenFiles: readonly TokenFileStatus[], names: readonly string[]): readonly TokenFileStatus[] {
  const unknown = names.find((wanted) => !tokenFiles.some(({ name, path }) => [name, path].includes(wanted)));
  if (unknown !== undefined || tokenFiles.length === 0) {
    throw usageError(
      unknown === undefined ? 'the agent has no token files' : 'the agent has no token file with that name',
      'Check `token_files` in the agent configuration.',
    );
  }
  return names.length === 0
    ? tokenFiles
    : tokenFiles.filter(({ name, path }) => names.includes(name) || names.includes(path));
}

function timedOut(tokenFiles: readonly TokenFileStatus[], lastAnswerAt: string | null, view: View): Result {
  const json = { current: false, tokenFiles };
  const missing = tokenFiles.filter(
    ({ state, version }) => state !== 'reloaded' && state !== 'drifted' && version === null,
  );
  if (missing.length > 0) {
    const text = formatFields(tokenFileFields({ tokenFiles: missing, lastAnswerAt }, view), view);
    return { json, text, exit: 3, failure: new RollcallError('token_file_missing') };
  }
  const names = tokenFiles
    .flatMap(({ name, path, inPlace, current }) => (current ? [] : [inPlace ? path : name]))
    .join(', ');
  const warning = `Timed out. These token files exist, but may be out of date: ${names}. See \`rollcall agent status\`.`;
  return { json, text: wrap(warning, view.width).map(view.style.warn) };
}
