/**
 * Computes the labels `config-hash` that earlier versions of Compose would have given a service. That label is the SHA-256
 * of the service as JSON, and some versions have changed how they write a setting. A match proves that nobody has edited it.
 */
import { hash } from 'node:crypto';
import type { Service } from './compose-config.ts';

/** Returns the ways in which versions before one change may have written a service. */
type Rewrite = (service: Service) => Service[];

/** Limits the combinations of list entries that each have several earlier forms. */
const MAX_COMBINATIONS = 81;

const REWRITES: readonly Rewrite[] = [
  // Compose 2 wrote `create_host_path` if it was true, which the short syntax implies. Compose 5 writes it if it is false.
  (service) =>
    combine(service.volumes, (volume) => {
      if (volume.bind === undefined) return [volume];
      const { create_host_path: creates = true, recursive, ...options } = volume.bind;
      const implicit = { ...volume, bind: { ...options, recursive } };
      const explicit = { ...volume, bind: { ...options, create_host_path: true, recursive } };
      return creates ? [explicit, implicit] : [implicit];
    }).map((volumes) => ({ ...service, volumes })),
  // Compose 2.32 wrote the mode of a secret or a config as a number.
  (service) => {
    const rewrite = (all: Service['secrets']): Service['secrets'] =>
      all?.map((one) => (typeof one.mode === 'string' ? { ...one, mode: Number.parseInt(one.mode, 8) } : one));
    return [{ ...service, secrets: rewrite(service.secrets), configs: rewrite(service.configs) }];
  },
  // Compose 2.26 kept a device as the user wrote it.
  (service) =>
    combine(service.devices, (device) => {
      if (typeof device === 'string') return [device];
      const { source, target, permissions } = device;
      const short = permissions === 'rwm' ? [`${source}:${target}`, ...(source === target ? [source] : [])] : [];
      return [...short, `${source}:${target}:${permissions}`];
    }).map((devices) => ({ ...service, devices })),
  // It left out a variable without a value.
  (service) => {
    const set = Object.entries(service.environment ?? {}).filter(([, value]) => value !== null);
    return [{ ...service, environment: set.length > 0 ? Object.fromEntries(set) : undefined }];
  },
  // It also counted dependencies, unless `--no-deps` had removed them, and profiles.
  (service) => [
    { ...service, depends_on: undefined },
    { ...service, depends_on: undefined, profiles: undefined },
  ],
];

/** Returns the hashes of a service from the output of `config --format json`, for the present version and for earlier ones. */
export function listConfigHashes(service: Service): string[] {
  const deploy = service.deploy && { ...service.deploy, replicas: undefined };
  const counted = { ...service, build: undefined, pull_policy: undefined, scale: undefined, deploy };
  let forms = new Map<string, Service>([[JSON.stringify(counted), counted]]);
  for (const rewrite of REWRITES)
    forms = new Map([
      ...forms,
      ...[...forms.values()].flatMap(rewrite).map((one) => [JSON.stringify(one), one] as const),
    ]);
  return [...forms.keys()].map((json) => hash('sha256', escapeLikeGo(json.replaceAll('$$', '$'))));
}

/** Returns each list that has one form of every entry, beginning with all first forms. */
function combine<Entry>(entries: readonly Entry[] | undefined, formsOf: (entry: Entry) => Entry[]): Entry[][] {
  if (entries === undefined) return [];
  let lists: Entry[][] = [[]];
  for (const entry of entries)
    lists = lists.flatMap((list) => formsOf(entry).map((form) => [...list, form])).slice(0, MAX_COMBINATIONS);
  return lists;
}

function escapeLikeGo(json: string): string {
  return json.replaceAll(/[<>&\u2028\u2029]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
