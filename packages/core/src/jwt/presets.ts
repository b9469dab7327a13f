/** What the JWTs of each platform contain. */

export const platforms = ['kubernetes', 'google', 'aws', 'azure', 'github'] as const;
export type Platform = (typeof platforms)[number];

export interface Preset {
  /** Absent if each cluster, account or tenant has its own. */
  readonly issuer?: string;
  /** Short names for claims. The first claim that a JWT has counts. */
  readonly aliases: Readonly<Record<string, readonly string[]>>;
  readonly instanceClaims: readonly string[];
  /** Applies besides the claims of the rule. */
  readonly required?: { readonly claim: string; readonly values: readonly string[] };
  readonly ignoresCase?: boolean;
  /** Flags that restrict a rule to the operator's own machines. */
  readonly example: string;
  /** By claim: what to do if it is missing or wrong. */
  readonly hints?: ReadonlyMap<string, string>;
}

export const presets: Readonly<Record<Platform, Preset>> = {
  kubernetes: {
    aliases: {
      namespace: ['/kubernetes.io/namespace'],
      pod: ['/kubernetes.io/pod/name'],
      pod_uid: ['/kubernetes.io/pod/uid'],
      node: ['/kubernetes.io/node/name'],
      node_uid: ['/kubernetes.io/node/uid'],
    },
    instanceClaims: ['pod', 'pod_uid'],
    example: '--service-account NAMESPACE:NAME',
  },
  google: {
    issuer: 'https://accounts.google.com',
    aliases: {
      project_id: ['/google/compute_engine/project_id'],
      zone: ['/google/compute_engine/zone'],
      instance_name: ['/google/compute_engine/instance_name'],
      instance_id: ['/google/compute_engine/instance_id'],
    },
    // Not the name, because a renamed VM could then join a second time.
    instanceClaims: ['instance_id', 'project_id', 'zone'],
    example: '--claim project_id=PROJECT',
  },
  aws: {
    aliases: { instance: ['/https:~1~1sts.amazonaws.com~1/ec2_source_instance_arn'] },
    instanceClaims: ['instance'],
    example: '--claim sub=ROLE_ARN',
    hints: new Map([
      [
        'instance',
        'only EC2 instance roles have this claim, so use a pool token for tasks, and --platform kubernetes for pods',
      ],
    ]),
  },
  azure: {
    // With a user-assigned identity, `xms_mirid` names the identity instead of the VM.
    aliases: { resource: ['xms_az_rid', 'xms_mirid'] },
    instanceClaims: ['resource', 'oid'],
    // The instances of a uniform scale set all get the same claims.
    required: { claim: 'resource', values: ['*/providers/Microsoft.Compute/virtualMachines/*'] },
    ignoresCase: true,
    example: '--claim roles=ROLE',
    hints: new Map([
      ['iss', 'version 1 and version 2 tokens have different issuers'],
      ['aud', 'version 2 tokens have the client id of the application'],
      ['resource', 'Entra ID omits it for your own application, so use --claim resource- roles=ROLE, without *'],
      ['roles', 'assign the application role to the identity of the VM; Azure caches tokens for about a day'],
    ]),
  },
  github: {
    issuer: 'https://token.actions.githubusercontent.com',
    aliases: {},
    // Only `check_run_id` differs between the jobs of a run.
    instanceClaims: ['run_id', 'run_attempt', 'check_run_id'],
    example: '--claim repository_id=ID',
    hints: new Map([
      ['check_run_id', 'use a pool token, or admit one job of each run with --instance-claim run_id run_attempt'],
    ]),
  },
};

/** The claims that a name in a rule stands for. */
export function resolveClaim(platform: Platform | undefined, name: string): readonly string[] {
  const aliases = platform === undefined ? {} : presets[platform].aliases;
  return (Object.hasOwn(aliases, name) ? aliases[name] : undefined) ?? [name];
}
