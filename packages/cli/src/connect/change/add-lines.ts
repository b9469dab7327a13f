/** Adds the planned lines to environment files, for as long as the rest of a change succeeds. */
import type { Context } from '../../verb.ts';
import type { ListLine } from '../plan/list-lines.ts';

/** After a failure of `connect`, the files are as before. It calls `undo` itself before a restart that needs them so. */
export async function withListLines<Result>(
  { io: { configFiles, machine } }: Context,
  lines: readonly ListLine[],
  connect: (undo: () => Promise<void>) => Promise<Result>,
): Promise<Result> {
  using _held = lines.length > 0 ? machine.holdInterrupts() : undefined;
  const undos: (() => Promise<void>)[] = [];
  const undo = async (): Promise<void> => {
    for (const one of undos.splice(0)) await one().catch(() => undefined);
  };
  try {
    for (const { path, before, text } of lines) undos.unshift(await configFiles.append(path, before, text));
    return await connect(undo);
  } catch (error) {
    await undo();
    throw error;
  }
}
