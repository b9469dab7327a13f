/** Asks the Docker engine for the containers that a search covers. */
import type { Container } from '@rollcall/core/internal/units';
import type { SearchedPlaces } from '../../scan/search.ts';

export interface DockerAnswer {
  readonly containers: readonly Container[];
  /** Set if the engine runs, and has not answered. */
  readonly failure?: 'protected_process' | 'unreadable';
}

/** The place that an operator can dismiss if the engine does not answer. */
export const ENGINE_PLACE = '/run/docker.sock';

/** Resolves to no containers for a narrowed search, because the engine would also list those outside it. */
export async function askDocker({ processes = 'all' }: Pick<SearchedPlaces, 'processes'>): Promise<DockerAnswer> {
  if (processes !== 'all') return { containers: [] };
  const { hasEngine, listContainers } = await import('@rollcall/platforms/internal/docker');
  try {
    return { containers: hasEngine() ? await listContainers() : [] };
  } catch (error) {
    const isDenied = (error as NodeJS.ErrnoException).code === 'EACCES';
    return { containers: [], failure: isDenied ? 'protected_process' : 'unreadable' };
  }
}
