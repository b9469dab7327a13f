/** The settings of the AWS tools. The SDK would read them only from `process.env`, and only once. */
import { loadSharedConfigFiles } from '@smithy/core/config';
import { PlatformError } from '../secret-store.ts';
import { type Environment, endpointOf, kindOfStatus, unreachable } from './call-api.ts';
import { readCloudFile } from './cloud-file.ts';
import { TOKEN_REQUEST_MS } from './cloud-login.ts';
import { type OutboundInit, outboundFetch } from './outbound.ts';

export interface AwsSettings {
  /** Where the SDK finds the profile. */
  readonly files: { profile?: string; filepath?: string; configFilepath?: string; ignoreCache: true };
  readonly profileName: string;
  /** `undefined`: neither file has it. */
  readonly profile: Readonly<Record<string, string | undefined>> | undefined;
  readonly variants: { readonly useFipsEndpoint: boolean; readonly useDualstackEndpoint: boolean };
  /** Further roots, as PEM. */
  readonly ca: string | undefined;
}

const METADATA_VARIABLE = 'AWS_EC2_METADATA_SERVICE_ENDPOINT';
/** Outside EC2, the standard address never answers. The advice to set a region must come before the deadline of a KMS call. */
const METADATA_PROBE_MS = 3_000;
const SET_REGION = 'set AWS_REGION, or use an ARN';

export async function readAwsSettings(environment: Environment): Promise<AwsSettings> {
  const { AWS_SHARED_CREDENTIALS_FILE: filepath, AWS_CONFIG_FILE: configFilepath } = environment;
  const named = environment['AWS_PROFILE'] || process.env['AWS_PROFILE'];
  const files = {
    ...(named ? { profile: named } : {}),
    ...(filepath ? { filepath } : {}),
    ...(configFilepath ? { configFilepath } : {}),
    ignoreCache: true,
  } as const;
  const profileName = named || 'default';
  const { configFile, credentialsFile } = await loadSharedConfigFiles(files);
  const inConfig = configFile[profileName];
  const inCredentials = credentialsFile[profileName];
  const profile = (inConfig ?? inCredentials) && { ...inConfig, ...inCredentials };
  const setting = (name: string) => environment[`AWS_${name.toUpperCase()}`] || profile?.[name];
  const isOn = (name: string) => setting(name)?.toLowerCase() === 'true';
  const variants = { useFipsEndpoint: isOn('use_fips_endpoint'), useDualstackEndpoint: isOn('use_dualstack_endpoint') };
  const bundle = setting('ca_bundle');
  const ca = bundle && (await readCloudFile('AWS_CA_BUNDLE or ca_bundle', bundle));
  return { files, profileName, profile, variants, ca };
}

/** The first of `given`, the profile's region, and that of this EC2 instance. */
export async function findAwsRegion(given: string, settings: AwsSettings, environment: Environment): Promise<string> {
  const region =
    given ||
    settings.profile?.['region'] ||
    (await askEc2({ ...process.env, ...environment }).catch((error: unknown) => {
      const { message } = unreachable('the EC2 metadata service', error);
      throw missingProfile(settings) ?? new PlatformError('misconfigured', `${SET_REGION} (${message})`);
    }));
  if (/^[a-z0-9]+(?:-[a-z0-9]+)*$/.test(region)) return region;
  throw missingProfile(settings) ?? new PlatformError('misconfigured', SET_REGION);
}

export function missingProfile({ profile, files }: AwsSettings): PlatformError | undefined {
  if (profile !== undefined || files.profile === undefined) return undefined;
  return new PlatformError(
    'misconfigured',
    `no readable AWS config or credentials file has the profile ${JSON.stringify(files.profile)}: check AWS_PROFILE`,
  );
}

async function askEc2(environment: Environment): Promise<string> {
  if ((environment['AWS_EC2_METADATA_DISABLED'] || 'false') !== 'false') return '';
  const given = environment[METADATA_VARIABLE];
  const standard = environment[`${METADATA_VARIABLE}_MODE`] === 'IPv6' ? '[fd00:ec2::254]' : '169.254.169.254';
  const base = endpointOf(METADATA_VARIABLE, given || `http://${standard}`);
  const limits = { timeoutMs: given ? TOKEN_REQUEST_MS : METADATA_PROBE_MS, maxBytes: 4_096 };
  const ask = async (path: string, init: OutboundInit) => {
    const response = await outboundFetch(`${base}/latest/${path}`, { ...init, ...limits });
    if (response.ok) return response.text();
    throw new PlatformError(
      kindOfStatus(response.status),
      `the EC2 metadata service returned HTTP status ${response.status}`,
    );
  };
  const token = await ask('api/token', { method: 'PUT', headers: { 'x-aws-ec2-metadata-token-ttl-seconds': '60' } });
  return ask('meta-data/placement/region', { headers: { 'x-aws-ec2-metadata-token': token } });
}
