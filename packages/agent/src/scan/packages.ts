/** Tells from the file lists of dpkg or rpm which units a file belongs to. */
import { dirname } from 'node:path';

/** The paths of one package. */
export type Package = readonly string[];

export interface Packages {
  /** The units of the package that owns the file, or else most of its nearest folder. A template is `NAME@.service`. */
  unitsOf(path: string): readonly string[];
  /** The folders directly in /etc that belong to the package of this unit. */
  foldersOf(unit: string): readonly string[];
}

const UNIT = /\/systemd\/system\/([^/]+\.service)$|^\/etc\/(?:rc\.d\/)?init\.d\/([^/]+)$/;
const OWN_FOLDER = /^\/(?:etc|opt|var\/lib)\/[^/]+/;
/** Packages put files here for another program, or for all. */
const SHARED_FOLDER =
  /^\/etc\/(?:default|sysconfig|systemd|ssl|pki|security|network|apt|ufw|dbus-1|xdg|logcheck|udev|ppp|resolvconf|cron\.\w+|(?:init|rc|pam|profile|logrotate|apparmor|sudoers|sysctl|modprobe|tmpfiles|bash_completion|insserv\.conf)\.d)(?:\/|$)/;

export function hasUnit(listing: string): boolean {
  return /\.service$|\/init\.d\/./m.test(listing);
}

export function indexPackages(all: readonly Package[]): Packages {
  const packages = all
    .map((paths) => ({ paths: new Set(paths), units: paths.flatMap(unitOfPath) }))
    .filter(({ units }) => units.length > 0);
  const ofFolder = (folder: string): string[] => {
    if (!OWN_FOLDER.test(folder) || SHARED_FOLDER.test(folder)) return [];
    const owners = packages
      .filter(({ paths }) => paths.has(folder))
      .map(({ paths, units }) => ({ units, size: [...paths].filter((one) => one.startsWith(`${folder}/`)).length }));
    const most = Math.max(...owners.map(({ size }) => size));
    if (owners.length === 0) return ofFolder(dirname(folder));
    return owners.flatMap(({ units, size }) => (size === most ? units : []));
  };
  return {
    unitsOf(path) {
      const isForOthers = SHARED_FOLDER.test(path) && !/^\/etc\/(?:default|sysconfig)\//.test(path);
      return (
        (isForOthers ? undefined : packages.find(({ paths }) => paths.has(path))?.units) ?? ofFolder(dirname(path))
      );
    },
    foldersOf(name) {
      const unit = name.replace(/@.*/, '@.service');
      const paths = [...(packages.find(({ units }) => units.includes(unit))?.paths ?? [])];
      return paths.filter((path) => dirname(path) === '/etc' && ofFolder(path).includes(unit));
    },
  };
}

function unitOfPath(path: string): string[] {
  const [, unit, script] = UNIT.exec(path) ?? [];
  return unit ? [unit] : script ? [`${script}.service`] : [];
}
