/** Connects the Compose services that mount a managed file by itself. Such a container sees a replaced file only after a restart. */
import { isRollcallError } from '@rollcall/core/errors';
import { composeUnitOf } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { type AgentSetup, choiceFlags, tokenFilesOf } from '../../services/local-agent.ts';
import { type ManagedFilePlan, reread } from '../../services/managed-files.ts';
import { readConnections } from '../../units/drop-in.ts';
import type { Context } from '../../verb.ts';
import { prepareCompose } from './connect-compose.ts';
import { connectNow, type Options } from './connect-output.ts';

/** Without --yes, it only prints the commands, because rotations would then restart what nobody has named. */
export async function connectMounting(
  context: Context,
  before: AgentSetup,
  { path, secrets }: ManagedFilePlan,
  options: Options,
): Promise<string[]> {
  const hasReload = tokenFilesOf(await reread(context, before)).some((file) => file.path === path && file.reload);
  const text: string[] = [];
  for (const unit of before.hasSystemd && context.io.configFiles.uid === 0 && !hasReload
    ? await listMounting(path)
    : []) {
    const setup = await reread(context, before);
    const from = (await readConnections(context, setup)).find((one) => one.unit === unit);
    if (from?.needs.includes(path) && secrets.every((secret) => from.secrets.includes(secret))) continue;
    const { state, config, yes } = options;
    const own = {
      secret: [...new Set([...secrets, ...(from?.secrets ?? [])])],
      ...(state && { state }),
      ...(config && { config }),
    };
    const result = yes
      ? await prepareCompose(context, setup, unit, [path], { ...own, yes })
          .then((one) => connectNow(context, one, { yes }))
          .catch((error: unknown) => {
            if (!isRollcallError(error)) throw error;
          })
      : undefined;
    text.push(
      ...(result?.text ?? [
        printable(`${unit} mounts ${path}, and would keep the old version. Connect it too:`),
        printable(`  rollcall service connect ${shellWord(unit)}${choiceFlags(options)}`),
      ]),
    );
  }
  return text;
}

async function listMounting(path: string): Promise<string[]> {
  const { hasEngine, listContainers } = await import('@rollcall/platforms/internal/docker');
  // The search of a rotation reports an engine that does not answer.
  const containers = hasEngine() ? await listContainers().catch(() => []) : [];
  if (containers.length === 0) return [];
  const { mountsFile } = await import('@rollcall/agent/internal/readers');
  const units = new Set(containers.filter((one) => mountsFile(one, path)).map(composeUnitOf));
  return [...units].filter((unit) => unit !== undefined).sort();
}
