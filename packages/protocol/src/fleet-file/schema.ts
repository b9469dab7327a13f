/**
 * The JSON Schema of a fleet file: the YAML that declares the hub's hosts, pools, secrets, identities and operators for
 * `rollcall apply`. The command line, the hub and editors all validate with this schema.
 */
import { ALLOWED_URI } from '@rollcall/core/internal/adoption';
import { systems } from '@rollcall/core/internal/credentials';
import { snakeKeys } from '@rollcall/core/internal/fleet-file';
import { limits } from '@rollcall/core/limits';
import {
  type Static,
  type TObject,
  type TOptional,
  type TProperties,
  type TSchema,
  type TString,
  type TUnsafe,
  Type,
} from 'typebox';
import { operatorRole } from '../access/operators.ts';
import { jwtRule } from '../fleet/jwt-rule.ts';
import { count } from '../heartbeat/heartbeat.ts';
import { hostId, hostPattern, name, networkAddress, sentence, serviceIdentity, word } from '../schema/text-kinds.ts';
import { declaration } from '../secrets/declaration.ts';
import { secretPolicy } from '../secrets/policy.ts';
import { acceptedRisk, acceptedRisks } from '../secrets/risks.ts';

/** Returns an object schema that rejects unknown keys, so that a misspelled key is not silently ignored. */
function closed<Properties extends TProperties>(properties: Properties): TObject<Properties> {
  return Type.Object(properties, { additionalProperties: false });
}

/** Returns the schema of a mapping from names that match `key` to values that match `value`. */
function named<Value extends TSchema>(key: TString, value: Value): TUnsafe<Record<string, Static<Value>>> {
  return Type.Unsafe({ type: 'object', propertyNames: key, additionalProperties: value });
}

function optional<Value extends TSchema>(value: Value, description: string): TOptional<TUnsafe<Static<Value>>> {
  return Type.Optional(Type.Unsafe({ ...value, description })) as TOptional<TUnsafe<Static<Value>>>;
}

/**
 * Returns the schema of a string that matches one of `forms`, each of which may have a prefix such as `pool:`. `title`
 * completes the error message "must be …".
 */
function text(title: string, ...forms: (TString | readonly [prefix: string, TString])[]): TString {
  const patterns = forms.map((form) => {
    const [prefix, { pattern }] = (Array.isArray(form) ? form : ['', form]) as unknown as [string, { pattern: string }];
    return prefix + pattern.slice(1, -1);
  });
  return Type.String({
    kind: 'name',
    title,
    maxLength: limits.hostIdCharacters,
    pattern: `^(?:${patterns.join('|')})$`,
  });
}

const aName = text('a name of up to 64 lowercase letters, digits and hyphens', name());
const aHost = text('a host id, such as web-1', hostId());
const aPool = ['pool:', name()] as const;
const hosts = Type.Array(aHost, { maxItems: limits.importedHosts });
const { issuer, instanceClaims, claims, ...otherRuleFields } = jwtRule.properties;

const rule = closed({
  ...snakeKeys(otherRuleFields),
  issuer: optional(issuer, 'The required value of the iss claim. Some platforms have a default.'),
  claims: Type.Array(closed(claims.items.properties), { maxItems: maxItemsOf(claims) }),
  instance_claims: optional(
    instanceClaims,
    'Claims that identify a machine. The default depends on the platform, and is otherwise sub.',
  ),
});

const pool = closed({
  hosts: optional(
    text('a prefix that ends with *, such as web-*', hostPattern()),
    'The host ids that may join the pool. Default: any.',
  ),
  max_hosts: optional(count(1), 'The maximum number of hosts in the pool. Default: 1000.'),
  expire_after: optional(
    sentence(40),
    'Makes the pool ephemeral: the hub removes hosts that leave, or that send no heartbeat for this long, such as 10m.',
  ),
  vanished_hosts: optional(
    Type.Enum(['stop', 'warn']),
    'Whether a rotation stops or only warns when hosts expire without having left the pool.',
  ),
  members: optional(hosts, 'Registered hosts to add to the pool. Hosts that join through the pool need no entry.'),
  jwt: optional(rule, 'The rule that a JWT must match for a host to join the pool with it.'),
});

const verifier = closed({
  url: networkAddress(),
  header: optional(
    text('the name of a header', word()),
    'The request header that carries the token. Default: X-Node-Token.',
  ),
});

const { use, lifetime, list, format, expires } = declaration.properties;

const secret = closed({
  generate: optional(
    Type.Boolean(),
    'Whether the hub generates a random value when it creates the secret. Otherwise a new secret needs --import NAME=FILE.',
  ),
  variables: optional(
    Type.Array(
      Type.String({
        kind: 'name',
        title: 'the name of a variable',
        maxLength: 64,
        pattern: '^[A-Za-z_][A-Za-z0-9_]*$',
      }),
      { maxItems: 32 },
    ),
    'The variables from which apply --env-file reads the initial value: first the variable with the secret, then those with its copies, its user and its address.',
  ),
  database: optional(Type.Enum([...systems]), 'With `variables`: the database system that the login is for.'),
  adopt_from: optional(
    Type.Array(
      Type.String({
        kind: 'name',
        title: 'kubernetes://NAMESPACE/NAME or kubernetes://NAMESPACE/*',
        maxLength: 330,
        pattern: ALLOWED_URI,
      }),
      { maxItems: limits.tokenFilesPerHost },
    ),
    'The Kubernetes Secrets that may be adopted for this secret once they are annotated. A new secret takes its value from the first Secret that is annotated.',
  ),
  used_by: optional(
    Type.Array(text('a host id, pool:NAME, caller:NAME or all', hostId(), aPool, ['caller:', name()])),
    'The hosts, pools and callers that use the secret. Required, except for the master key.',
  ),
  use: optional(
    use,
    'What programs do with the secret. If this key is omitted, use, lifetime, list, format and expires all keep their current values.',
  ),
  lifetime: optional(lifetime, 'With `use: signs`: how long a signature stays valid, such as 14d.'),
  list: optional(list, 'The list format in which programs receive a second key: [VARIABLE=]comma, space or json.'),
  format: optional(format, 'The format of new values, such as keep, hex:32, base64:32 or uuid.'),
  expires: optional(expires, 'The date on which the newest version of a vendor’s key expires, or never.'),
  issuer: optional(aHost, 'The host whose agent manages this database login or API key.'),
  verifiers: optional(
    named(aName, verifier),
    'Programs that check the token but have no agent. The hub sends them test requests to learn which versions they accept.',
  ),
  policy: optional(
    closed(snakeKeys(secretPolicy.properties)),
    'When the secret rotates, and whether a rotation needs an operator.',
  ),
  accepted_risks: optional(
    Type.Array(closed(acceptedRisk.properties), { maxItems: maxItemsOf(acceptedRisks) }),
    'Things that Rollcall cannot verify, and that you accept, so that they do not block a rotation.',
  ),
});

const scope = Type.Array(aName, { maxItems: 256 });
const operator = closed({
  role: operatorRole,
  pools: optional(scope, 'Limits the operator to the hosts of these pools.'),
  secrets: optional(scope, 'Limits the operator to these shared tokens.'),
});

export const fleetFile = closed({
  version: Type.Literal(1),
  hosts: optional(
    hosts,
    'Hosts to register, so that the file can refer to them before they join. Applying the file never removes a host.',
  ),
  pools: optional(named(aName, pool), 'Groups of hosts that join by a rule.'),
  secrets: optional(named(aName, secret), 'Secrets, without their values.'),
  identities: optional(
    named(text('/service/NAME', serviceIdentity()), Type.Array(text('a host id or pool:NAME', hostId(), aPool))),
    'The hosts and pools to which each service identity is assigned.',
  ),
  names: optional(
    named(
      text('a host id, pool:NAME or /service/NAME', hostId(), aPool, serviceIdentity()),
      Type.Array(networkAddress()),
    ),
    'The DNS names and IP addresses in the certificates of each host, pool or service identity.',
  ),
  operators: optional(named(aName, operator), 'Operators with their roles and limits, but without their tokens.'),
});

function maxItemsOf(list: TSchema): number {
  return (list as { readonly maxItems: number }).maxItems;
}

/**
 * Returns the schema as JSON text for editors. It omits Rollcall's own keyword `kind`, which strict validators reject.
 */
export function renderFleetSchema(): string {
  const schema = {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Rollcall fleet file',
    ...fleetFile,
    patternProperties: { '^x-': { description: 'A key for defining YAML anchors. Rollcall otherwise ignores it.' } },
  };
  return `${JSON.stringify(schema, (key, value: unknown) => (key === 'kind' ? undefined : value), 2)}\n`;
}
