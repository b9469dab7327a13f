/** Recognizes a second route to a service, on which the proxy checks no token. */
import { type Finding, finding, type Place, type SiteFit } from './site.ts';

export function sharesBackend(ours: SiteFit['backends'], theirs: SiteFit['backends']): boolean {
  const keyOf = (address: string): string => address.replace(/^(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1\]):/, ':');
  return ours.some(({ address }) => address !== '' && theirs.some((one) => keyOf(one.address) === keyOf(address)));
}

/** No fault, because a service can have public pages. */
export function uncheckedRoute(route: Place): Finding {
  return finding(
    'risk',
    route,
    'This route reaches the service without the token check, so a rotation cannot see its callers. Unless the route is meant to be public, run `rollcall service add` again and add the lines that it prints.',
  );
}
