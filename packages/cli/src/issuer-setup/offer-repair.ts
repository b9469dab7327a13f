/** Lets a person agree to a change of the database server's own configuration. */
import { printable } from '@rollcall/core/wording';
import type { Repair } from '@rollcall/platforms/internal/issuers';
import { wrap } from '../output/page.ts';
import { askYesOrNo, isDialog, tell } from '../questions/ask.ts';
import type { Context } from '../verb.ts';

/** Resolves to whether it has run. A script gets the steps instead. */
export async function offerRepair(context: Context, repair: Repair | undefined): Promise<boolean> {
  if (repair === undefined || !isDialog(context)) return false;
  const lines = repair.lines.map((line) => `  ${printable(line)}`);
  tell(context, ['', ...wrap(printable(repair.reason), context.view.width), ...lines]);
  if (!(await askYesOrNo(context, repair.question).catch(() => false))) return false;
  using _held = context.io.machine.holdInterrupts();
  await repair.run();
  return true;
}

export async function replaceFile(path: string, from: string, to: string): Promise<boolean> {
  const { withFile } = await import('@rollcall/agent/internal/units');
  return withFile(path, async (file) => file.content.equals(Buffer.from(from)) && file.replace(Buffer.from(to)));
}
