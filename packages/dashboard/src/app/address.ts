/** The page and its filters are in the fragment of the URL, so that every view has a link. */
import { useLayoutEffect, useState } from 'preact/hooks';

export type Filters = Readonly<Record<string, string>>;

export interface Address {
  /** `['hosts', 'web-1']` for `#/hosts/web-1`. */
  readonly path: readonly string[];
  readonly filters: Filters;
}

export const links = {
  secrets: () => '#/',
  secret: (name: string) => toFragment({ path: ['secrets', name], filters: {} }),
  fleet: (filters: Filters = {}) => toFragment({ path: ['hosts'], filters }),
  host: (id: string) => toFragment({ path: ['hosts', id], filters: {} }),
  pools: () => '#/pools',
  pool: (name: string) => toFragment({ path: ['pools', name], filters: {} }),
  calendar: () => '#/calendar',
  revocations: () => '#/revocations',
  rotations: () => '#/rotations',
  rotation: (id: string) => toFragment({ path: ['rotations', id], filters: {} }),
  keys: () => '#/keys',
  audit: (filters: Filters = {}) => toFragment({ path: ['audit'], filters }),
};

export function useAddress(): Address {
  const [fragment, setFragment] = useState(location.hash);
  useLayoutEffect(() => {
    const update = () => setFragment(location.hash);
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  return parseFragment(fragment);
}

/** Changes the filters of the current page without adding to the browser's history. */
export function setFilters(filters: Filters): void {
  history.replaceState(null, '', toFragment({ ...parseFragment(location.hash), filters }));
  dispatchEvent(new Event('hashchange'));
}

/** The ids of hosts and rotations need no escaping. A segment such as `..` finds no page, because ids go into requests. */
export function parseFragment(fragment: string): Address {
  const [path = '', search = ''] = fragment.startsWith('#/') ? fragment.split('?') : [];
  const given = path.split('/').slice(1).filter(Boolean);
  const segments = given.every((segment) => /^[\w-][\w.:-]*$/.test(segment)) ? given : ['not-found'];
  const filters = Object.fromEntries(new URLSearchParams(search));
  // Up to 0.3, the hosts were on the first page. The list of secrets has only the filter `find`.
  const isOldLink = segments.length === 0 && Object.keys(filters).some((name) => name !== 'find');
  return { path: isOldLink ? ['hosts'] : segments, filters };
}

function toFragment({ path, filters }: Address): string {
  const search = new URLSearchParams(Object.entries(filters).filter(([, value]) => value !== '')).toString();
  return `#/${path.join('/')}${search === '' ? '' : `?${search}`}`;
}
