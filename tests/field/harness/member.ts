import type { Site } from './site.ts';

/** A system that we did not write, with what its operator does to it. */
export interface Member {
  /** Its heading in `examples/recipes.md`, if that differs from its name. */
  readonly recipe?: string;
  /** Of Debian 12. Every host has them, and starts none by itself. */
  readonly packages: readonly string[];
  /** Of conda-forge, for a program that Debian lacks. Their commands are in `/usr/local/bin`. */
  readonly condaPackages?: readonly string[];
  /** A short run does without `condaPackages`, which saves their installation. */
  readonly isShortWithoutConda?: boolean;
  /** Folders of each host that must not be on an overlay, as for Docker's own. */
  readonly plainFolders?: readonly string[];
  /** The hosts besides `control`, which has the hub. */
  readonly hosts: readonly string[];
  /** The member runs `hub init` and joins the hosts itself. */
  readonly startsHub?: true;
  /** The hosts begin with the package of this commit, until the member calls their `upgrade`. */
  readonly upgradesFrom?: string;
  /** Deploys the system, rotates its secrets, and passes each result to `site.report`. `isShort` asks for one rotation. */
  readonly run: (site: Site, isShort: boolean) => Promise<void>;
  /** Deploys it too, and lets an operator without the recipe rotate it once. */
  readonly runUnaided?: (site: Site) => Promise<void>;
}
