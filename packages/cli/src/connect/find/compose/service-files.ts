/**
 * Finds the files from which a Compose service receives this host's secrets, for `rollcall service connect`. It
 * searches the files that the command or an earlier one lists, the files of the Compose project, and the folders that
 * the container mounts.
 */

import { join } from 'node:path';
import type { Target as ComposeTarget } from '@rollcall/agent/internal/compose';
import { RollcallError } from '@rollcall/core/errors';
import { kindOfFile } from '@rollcall/core/internal/managed-files';
import { composeFilesOf, settingsOf } from '@rollcall/core/internal/units';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import type { Context } from '../../../verb.ts';
import { entriesOf } from '../../records/managed-entries.ts';
import { copiesIn, secretsIn, withSentVersion } from '../held-secrets.ts';
import { readIfFile, realPathOf } from '../read-unit.ts';
import type { FoundFile, findFiles } from '../unit-files.ts';
import { addUsers } from './add-users.ts';
import { mayBeServiceData, type ServiceLayout } from './service-data.ts';

/** The limits of the search in each mounted folder. The operator can list a deeper file in the command. */
const LIMITS = { depth: 3, entries: 2_000 } as const;
/** The folders of version control and dependencies, which are not searched. */
const OF_TOOLS = /\/(?:\.git|node_modules|vendor|__pycache__|\.?venv|site-packages)$/;

/**
 * Returns the function that finds this service's files, for `findUnit`. One `.env` serves a whole project, so a file
 * that is not mounted counts only for the secrets in this service's settings. A file that may be the program's data is
 * marked `isLeftOut`.
 *
 * The function throws `compose_unusable` if a listed file is unrelated to the service, or if no file contains a secret
 * that the service's settings use.
 */
export function findFilesOf(target: ComposeTarget): typeof findFiles {
  return async (context, setup, _unit, { given, earlier }, held) => {
    const { home, stateDir } = setup;
    const { listMounted, readService } = await import('@rollcall/agent/internal/compose');
    const { isSharedFolder, readProjectFiles } = await import('@rollcall/agent/internal/readers');
    const reading = await readService(target, [], true);
    const settings = [...settingsOf(target.containers[0]), ...('problem' in reading ? [] : reading.wanted)];
    const secretsInSettings = secretsIn(
      Buffer.from(settings.map((pair) => pair.join('=').replace(/^\w+\./, '')).join('\n')),
      held,
    );
    const mounted = (await listMounted(target.containers[0])).filter(
      (path) => !isSharedFolder(path) && !isWithin(path, home) && !isWithin(path, stateDir),
    );
    const seen = (await Promise.all(mounted.map((path) => listBelow(context, path)))).flat();
    const files = new Map<string, FoundFile>();
    const { own, mentioned } = readProjectFiles(composeFilesOf(target.containers[0]));
    const ofProject = [...own, ...mentioned];
    for (const path of [...earlier, ...given, ...ofProject, ...seen]) {
      const real = await realPathOf(context, path);
      const content = await readIfFile(context, path);
      const isGiven = given.includes(path);
      if (files.has(real)) continue;
      // Unless the operator specifies them, ignore Rollcall's own files, and logs, caches, databases and binaries.
      const isIgnored = !isGiven && (kindOfFile(path, content) || isWithin(real, home));
      if (isIgnored) continue;
      const isMounted = mounted.some((one) => isWithin(real, one));
      const secrets = secretsIn(content, held).filter((one) => isMounted || secretsInSettings.includes(one));
      if (isGiven && !isMounted && secrets.length === 0)
        throw new RollcallError('compose_unusable', {
          cause: `it does not mount ${path}, and uses no secret from that file`,
        });
      const isCurrent = secrets.every((one) => secretsIn(content, held.map(withSentVersion)).includes(one));
      if (isGiven || secrets.length > 0 || ofProject.includes(real))
        files.set(real, { path, content, secrets, isUnitFile: false, isLoaded: true, isCurrent });
    }
    const layout = await readLayout(context, target, own, new Map(settings));
    const everywhere = [...secretsInSettings, ...[...files.values()].flatMap(({ secrets }) => secrets)];
    const hasOneSource = (secret: string): boolean => everywhere.indexOf(secret) === everywhere.lastIndexOf(secret);
    const data = [...files].filter(([real, { path, content, secrets }]) => {
      const isChosen = given.includes(path) || entriesOf(setup, real).length > 0;
      return !isChosen && mayBeServiceData(real, copiesIn(content, held), layout, secrets.some(hasOneSource));
    });
    for (const [real] of data) files.delete(real);
    const leftOut = data.map(([, file]): FoundFile => ({ ...file, isLeftOut: true }));
    const lost = secretsInSettings.find(
      (secret) => ![...files.values()].some(({ secrets }) => secrets.includes(secret)),
    );
    if (lost !== undefined)
      throw new RollcallError('compose_unusable', {
        cause: `it uses ${lost}, but Rollcall found no file in its project that contains this secret`,
        hint: 'Add the file to the command. If the value comes from a shell variable, move it to the file .env.',
      });
    return [...(await addUsers(files, target, new Map(settings), held)), ...leftOut].filter(
      ({ path, secrets }) => secrets.length > 0 || given.includes(path),
    );
  };
}

/** Collects the service's mounts and the files that it loads, which help to tell its configuration from its data. */
async function readLayout(
  context: Context,
  { containers: [{ Mounts }] }: ComposeTarget,
  own: ReadonlySet<string>,
  settings: ServiceLayout['settings'],
): Promise<ServiceLayout> {
  const { MOUNTED } = await import('@rollcall/agent/internal/compose');
  const attached = [...settings].flatMap(([key, path]) => (key.startsWith(MOUNTED) ? realPathOf(context, path) : []));
  const mounts = Mounts.filter(({ Source }) => Source).map(async (one) => ({
    ...one,
    Source: await realPathOf(context, one.Source),
  }));
  return { loaded: [...own, ...(await Promise.all(attached))], mounts: await Promise.all(mounts), settings };
}

/** Returns the real paths of `top` and of the files and folders below it, the shallowest first, within `LIMITS`. */
async function listBelow({ io }: Context, top: string): Promise<string[]> {
  const found = [top];
  let level = [top];
  for (let depth = 0; depth < LIMITS.depth && found.length < LIMITS.entries; depth += 1) {
    const below = level
      .filter((folder) => !OF_TOOLS.test(folder))
      .map(async (folder) => {
        const names = await io.configFiles.list(folder).catch(() => []);
        return names.map((name) => join(folder, name));
      });
    level = (await Promise.all(below)).flat();
    found.push(...level.slice(0, LIMITS.entries));
  }
  // Drop paths that lead outside the mount, because a container can create a link to any file on the host.
  const real = await Promise.all(found.map((path) => io.configFiles.realPath(path).catch(() => '')));
  return real.filter((path) => path !== '' && isWithin(path, top));
}
