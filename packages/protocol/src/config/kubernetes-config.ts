/** Settings that name objects in a Kubernetes cluster. */
import { MAX_NAMES, namesOf } from '@rollcall/platforms/internal/settings';
import type { ConfigKind, FlagKind } from './config-kinds.ts';

const LABEL = '[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?';
const NAMESPACE = new RegExp(`^${LABEL}$`);
const SERVICE = new RegExp(`^${LABEL}/${LABEL}(?::${LABEL})?$`);

export const scanNamespacesRow = {
  key: 'scan_namespaces',
  kind: {
    parse: (value) => namesOf(value, NAMESPACE),
    accepts: `must be a list of at most ${MAX_NAMES} Kubernetes namespaces`,
    placeholder: 'names',
  } as FlagKind<readonly string[]>,
  isLive: true,
  about:
    'Kubernetes namespaces in which the agent also searches for copies of shared tokens. It reads their Secrets, ConfigMaps and pod specifications.',
  example: '[shop, billing]',
} as const;

export const adoptNamespacesRow = {
  key: 'adopt_namespaces',
  kind: scanNamespacesRow.kind,
  isLive: false,
  about:
    'Kubernetes namespaces in which the agent adopts Secrets that have the annotation rollcall/secret, so that the hub takes over their values. The adopt_from setting on the hub must also allow it. Assign each namespace to only one agent.',
  example: '[shop, billing]',
} as const;

export const probeEndpointsRow = {
  key: 'probe_endpoints',
  kind: {
    parse: (value) => (typeof value === 'string' && SERVICE.test(value) ? value : undefined),
    accepts: 'must be NAMESPACE/SERVICE, or NAMESPACE/SERVICE:PORT_NAME if the service has several ports',
  } as ConfigKind<string>,
  about: 'A Kubernetes Service. The agent sends the request of probe_url to each of its pods.',
  example: 'shop/api',
  isAlternative: true,
} as const;
