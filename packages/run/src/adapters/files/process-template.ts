/** The file of `--template`. Each process gets its own rendering in memory, which no crash can leave behind. */
import { randomUUID } from 'node:crypto';
import { closeSync, fchmodSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { decodeText } from '@rollcall/core/text';
import type { Credential } from '../../credentials/environment.ts';
import { type RunPlan, TEMPLATE_PLACEHOLDER, type Token } from '../../plan.ts';
import { fillTemplate, listsAcceptedTokens, loadFilters } from '../../templates/fill-template.ts';
import { F_DUPFD_CLOEXEC, FIRST_OWN_FD, libc, MFD_CLOEXEC } from '../system/libc.ts';

type Held = Token & Pick<Credential, 'list'>;

export interface Rendering {
  /** With the path of the rendering. */
  readonly command: RunPlan['command'];
  /** The path works until this is closed. */
  readonly fd: number;
}

/** Both throw `run_template_unusable`. */
export interface ProcessTemplate {
  render(held: Held): string;
  open(held: Held, command: RunPlan['command']): Rendering;
}

/** Reads the file once, so that a later edit cannot break a restart or its way back. Throws `run_template_unusable`. */
export async function readTemplate(path: string): Promise<ProcessTemplate> {
  const text = explained(() => readText(path));
  await loadFilters(text);
  const saltSeed = randomUUID();
  const render = (held: Held): string =>
    explained(() => {
      // The process claims both versions of such a key, and the rotation relies on that.
      if (held.list !== undefined && !listsAcceptedTokens(text))
        throw unusable('the key is declared with --list, so the template needs {{accept}}');
      return fillTemplate(text, held.other ? [held, held.other] : [held], { saltSeed });
    });
  return { render, open: (held, command) => explained(() => openRendering(render(held), command)) };
}

function readText(path: string): string {
  const found = statSync(path);
  const text = found.isFile() && found.size <= limits.tokenFileMaxBytes ? decodeText(readFileSync(path)) : undefined;
  if (text === undefined) throw unusable(`not a text file of at most ${limits.tokenFileMaxBytes} bytes`);
  return text;
}

function openRendering(text: string, [file, ...args]: RunPlan['command']): Rendering {
  // Unlike /proc/self, this also works for a child that closes its inherited files.
  const directory = `/proc/${readlinkSync('/proc/self')}/fd`;
  const created = libc().memfd_create('rollcall-template', MFD_CLOEXEC);
  if (created < 0) throw unusable('the system call memfd_create failed');
  try {
    fchmodSync(created, 0o600);
    writeFileSync(created, text);
    const fd = libc().fcntl(created, F_DUPFD_CLOEXEC, FIRST_OWN_FD);
    if (fd < 0) throw unusable('the limit of open files is too low');
    return { fd, command: [file, ...args.map((word) => word.replaceAll(TEMPLATE_PLACEHOLDER, `${directory}/${fd}`))] };
  } finally {
    closeSync(created);
  }
}

function explained<T>(act: () => T): T {
  try {
    return act();
  } catch (error) {
    const cause = isRollcallError(error) ? error.details['cause'] : (error as NodeJS.ErrnoException).code;
    throw typeof cause === 'string' ? unusable(cause) : error;
  }
}

function unusable(cause: string): RollcallError {
  return new RollcallError('run_template_unusable', { cause });
}
