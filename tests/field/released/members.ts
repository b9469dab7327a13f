/** The recipes of each release as members, such as `0.5.0-guides-upgraded`. The scripts of a folder share their hosts. */
import { releases } from '../../e2e/harness/previous-release.ts';
import { django } from '../django/member.ts';
import type { Member } from '../harness/member.ts';
import { followScripts } from './follow-scripts.ts';

type Machines = Pick<Member, 'packages' | 'condaPackages' | 'plainFolders' | 'hosts'>;

/** CI has this disk already. */
const basic: Machines = { packages: django.packages, hosts: [] };
const complete: Machines = {
  packages: [
    ...['ansible-core', 'aria2', 'etcd-client', 'etcd-server', 'influxdb', 'jupyter-notebook', 'nodejs'],
    ...['node-cookie-parser', 'node-express', 'postgresql', 'prometheus', 'prometheus-node-exporter'],
    ...['python3-cryptography', 'python3-flask', 'python3-redis', 'redis-server', 'serf', 'webhook'],
  ],
  hosts: [],
};

const folders: Readonly<Record<string, Readonly<Record<string, Machines>>>> = {
  '0.5.0': {
    guides: basic,
    flags: basic,
    proxies: complete,
    programs: { ...complete, condaPackages: ['meilisearch=1.5.1'] },
    cluster: { ...complete, hosts: ['node-1', 'node-2'] },
    django: { ...basic, condaPackages: ['django=4.2', 'python=3.11', 'pyyaml'], hosts: ['web-1', 'web-2', 'web-3'] },
    gitea: { ...complete, condaPackages: ['gitea=1.25.5'], hosts: ['git-1', 'monitor-1'] },
  },
  '0.6.0': {
    guides: basic,
    tutorial: { ...basic, hosts: ['web-1', 'web-2'] },
    flags: { packages: ['postfix'], hosts: [] },
    programs: { ...complete, condaPackages: ['meilisearch=1.5.1'] },
    django: { ...basic, condaPackages: ['django=4.2', 'python=3.11', 'pyyaml'], hosts: ['web-1', 'web-2', 'web-3'] },
    compose: {
      packages: ['docker.io', 'iptables', 'postgresql'],
      condaPackages: [
        'docker-compose',
        'wagtail=7.3',
        'django-tasks=0.11',
        'gunicorn',
        'psycopg2',
        'dj-database-url',
        'python=3.12',
      ],
      plainFolders: ['/var/lib/docker'],
      hosts: ['web-1', 'web-2'],
    },
  },
};

/** The newest release comes first. */
export const releasedMembers: ReadonlyMap<string, Member> = new Map(
  releases.toReversed().flatMap((release) =>
    Object.entries(folders[release.name] ?? {}).flatMap(([folder, machines]) =>
      [true, false].map((isUpgraded): [string, Member] => [
        `${release.name}-${folder}-${isUpgraded ? 'upgraded' : 'fresh'}`,
        {
          ...machines,
          ...(isUpgraded && { upgradesFrom: release.commit }),
          run: (site) => followScripts(site, { release, folder, isUpgraded }),
        },
      ]),
    ),
  ),
);

const guides = [...releasedMembers.keys()].filter((name) => name.includes('-guides-')).sort();
/** The members that CI runs: the oldest command lines with today's package, and the upgrade from the newest release. */
export const releasedSample: readonly string[] = [
  guides.findLast((name) => name.endsWith('-upgraded')),
  guides.find((name) => name.endsWith('-fresh')),
].filter((name) => name !== undefined);
