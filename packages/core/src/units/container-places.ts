/** How a search names a container, and a file as that container sees it. */

export type Engine = 'docker' | 'podman';

export interface ContainerPlace {
  readonly engine: Engine | 'compose';
  /** Of the container, or `PROJECT/SERVICE`. */
  readonly name: string;
  /** Absent for its settings and processes. */
  readonly path: string | undefined;
}

const PLACE = /^(compose|docker|podman):([^/:][^:]*)(?::(\/.*))?$/s;

/** A place is `compose:PROJECT/SERVICE`, `docker:NAME` or `podman:NAME`, and may go on with `:PATH`. */
export function parseContainerPlace(place: string): ContainerPlace | undefined {
  const [, engine, name, path] = PLACE.exec(place) ?? [];
  return name === undefined ? undefined : { engine: engine as ContainerPlace['engine'], name, path };
}

/** The place of a copy, for a sentence. */
export function nameCopy(place: string, isProcess: boolean): string {
  return isProcess && parseContainerPlace(place) === undefined ? `process ${place}` : place;
}
