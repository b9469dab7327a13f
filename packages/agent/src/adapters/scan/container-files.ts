/** Finds the files of containers: those of a Compose project, mounted ones, and those that only the container sees. */
import { statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { ComposeFiles } from '@rollcall/core/internal/units';
import { reachInside } from '@rollcall/platforms/internal/container-root';
import { attempt } from '@rollcall/run/internal/run-files';
import { listUsedMounts } from '../../scan/container-mounts.ts';
import type { ContainerMount, SeenContainer } from '../../scan/containers.ts';
import { wordsIn } from '../../scan/launchers.ts';
import { createNamedFiles, type NamedFiles } from './named-files.ts';

/** By their real paths. */
export interface ProjectFiles {
  /** The Compose files, and those from which Compose takes its own variables. */
  readonly own: ReadonlySet<string>;
  /** What the Compose files mention, as after `env_file`. */
  readonly mentioned: ReadonlySet<string>;
}

const MOST_COMPOSE_FILES = 64;
const MOST_WORDS = 10_000;

/** The result reads each project once. */
export function createProjectFiles(files: NamedFiles): (project: ComposeFiles) => ProjectFiles {
  const known = new Map<string, ProjectFiles>();
  return (project) => {
    const key = JSON.stringify(project);
    const found = known.get(key) ?? readProject(project, files);
    known.set(key, found);
    return found;
  };
}

/** Returns the files of one project. */
export function readProjectFiles(project: ComposeFiles): ProjectFiles {
  return readProject(project, createNamedFiles([project.directory]));
}

function readProject({ directory, composeFiles, envFiles }: ComposeFiles, files: NamedFiles): ProjectFiles {
  const realFile = (path: string): string[] => {
    const real = files.realPath(path);
    return real !== undefined && attempt(() => statSync(real).isFile()) ? [real] : [];
  };
  const definitions = new Set(composeFiles.flatMap(realFile));
  const variables = envFiles.length > 0 ? [...envFiles] : [join(directory, '.env')];
  const mentioned = new Set<string>();
  for (const definition of definitions) {
    const text = files.readText(definition);
    const quoted = text.match(/(?<=")[^"\n]+(?=")|(?<=')[^'\n]+(?=')/g) ?? [];
    const words = [...new Set([...wordsIn(text), ...quoted])].slice(0, MOST_WORDS);
    // The paths of an included file are relative to that file, and those of any other to the project.
    const paths = new Set(words.flatMap((word) => [resolve(directory, word), resolve(dirname(definition), word)]));
    for (const path of [...paths].flatMap(realFile)) {
      const isDefinition = /\.ya?ml$/.test(path) && /^(?:services|include):/m.test(files.readText(path));
      if (!isDefinition) mentioned.add(path);
      else if (definitions.size < MOST_COMPOSE_FILES && !definitions.has(path)) {
        definitions.add(path);
        variables.push(join(dirname(path), '.env'));
      }
    }
  }
  return { own: new Set([...definitions, ...variables.flatMap(realFile)]), mentioned };
}

/** The path through which the host reaches a file of a running container, unless the agent may not look there. */
export function reachFile({ pid }: SeenContainer, path: string): string | undefined {
  return pid === undefined ? undefined : attempt(() => reachInside(pid, path));
}

/** A mount of one file stays with that file, even after the host has replaced or deleted it. */
export function listStaleMounts(
  container: SeenContainer,
  files: NamedFiles,
): (ContainerMount & { readonly openAs: string })[] {
  return listUsedMounts(container).flatMap((mount) => {
    if (files.isAvoided(mount.source)) return [];
    // Most images link /var/run to /run.
    const paths = [mount.destination, mount.destination.replace(/^\/var\/run\//, '/run/')];
    const [openAs] = paths.flatMap((path) => reachFile(container, path) ?? []);
    if (openAs === undefined) return [];
    const [inside, outside] = [openAs, mount.source].map((path) => attempt(() => statSync(path, { bigint: true })));
    const isSame = inside?.dev === outside?.dev && inside?.ino === outside?.ino;
    return inside?.isFile() && !isSame ? { ...mount, openAs } : [];
  });
}
