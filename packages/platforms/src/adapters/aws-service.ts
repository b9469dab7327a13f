/**
 * Sends commands to AWS KMS, Secrets Manager and STS through a client of the AWS SDK. It replaces the SDK's own
 * credential lookup, transport and retries, so that calls share the process's login, have a deadline, never repeat a
 * write that may have succeeded, and produce errors that contain no secret.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { HttpRequest } from '@smithy/core/protocols';
import { pauseMsAfter } from '../next-attempt.ts';
import { PlatformError } from '../secret-store.ts';
import { secretsOf } from '../service-reason.ts';
import { sharedSessions } from '../shared-sessions.ts';
import { type AwsCredentials, openAwsChain } from './aws-credentials.ts';
import { explainAwsAnswer, type SdkError } from './aws-errors.ts';
import { type AwsSettings, findAwsRegion, readAwsSettings } from './aws-settings.ts';
import { hostOf, sendAwsRequest } from './aws-transport.ts';
import { type CallOptions, type Environment, endpointOf, unreachable, withDeadline } from './call-api.ts';
import { keepLogin } from './cloud-login.ts';

/**
 * Sends one command and returns its output, or rejects with a `PlatformError`. `action` is the name of the command in
 * IAM policies, such as `Decrypt`.
 */
export type SendToAws = <Output>(action: string, command: SdkCommand<Output>, options?: CallOptions) => Promise<Output>;

interface SdkCommand<Output> {
  readonly input: object;
  resolveMiddleware(...args: never[]): (args: never) => Promise<{ output: Output }>;
}

interface SdkClient {
  send(command: never, options: { abortSignal: AbortSignal }): Promise<unknown>;
}

interface Login extends Pick<AwsSettings, 'variants' | 'ca'> {
  readonly region: string;
  readonly credentials: AwsCredentials;
}

const ENDPOINT_SUFFIXES = { kms: 'KMS', secretsmanager: 'SECRETS_MANAGER', sts: 'STS' } as const;
/** The fields of a command that errors may quote. All other values are redacted. */
const PUBLIC_FIELDS = ['KeyId', 'SecretId', 'Name', 'VersionId', 'VersionStage', 'SigningAlgorithm', 'Audience'];
const RESETS = new Set<string | undefined>(['ECONNRESET', 'EPIPE']);

/** Returns the shared login. There is one for each region, because the SDK assumes roles at that region's STS. */
const loginOf = sharedSessions((environment, given) =>
  keepLogin<Login>('AWS', async () => {
    const settings = await readAwsSettings(environment);
    const region = await findAwsRegion(given, settings, environment);
    const chain = openAwsChain(environment, settings, region);
    return async () => ({ region, variants: settings.variants, ca: settings.ca, credentials: await chain() });
  }),
);

/**
 * Returns a function that sends commands to one AWS service. The caller imports the SDK's `Client` class, so that a
 * process loads only the services that it uses. Without `region`, the environment or the AWS settings determine it.
 */
export function connectAws(
  service: keyof typeof ENDPOINT_SUFFIXES,
  Client: new (config: object) => SdkClient,
  environment: Environment,
  region?: string,
): SendToAws {
  const withLogin = loginOf(environment, region || environment['AWS_REGION'] || environment['AWS_DEFAULT_REGION']);
  let kept: { readonly key: unknown; readonly client: SdkClient } | undefined;
  let peer = 'AWS';

  function clientFor(login: Login, endpoint: string | undefined): SdkClient {
    const key = [login, endpoint];
    if (kept !== undefined && isDeepStrictEqual(kept.key, key)) return kept.client;
    const handle = (request: HttpRequest, { abortSignal }: { abortSignal: AbortSignal }) => {
      peer = `AWS at ${hostOf(request)}`;
      return sendAwsRequest(request, login.ca, { signal: abortSignal });
    };
    kept = { key, client: new Client({ ...configOf(login, endpoint), requestHandler: { handle } }) };
    return kept.client;
  }

  return async <Output>(action: string, command: SdkCommand<Output>, options?: CallOptions): Promise<Output> => {
    const url = environment[`AWS_ENDPOINT_URL_${ENDPOINT_SUFFIXES[service]}`] || environment['AWS_ENDPOINT_URL'];
    const endpoint = url && endpointOf('AWS_ENDPOINT_URL', url);
    return withLogin(async (login, remaining) => {
      const secrets = [secretsOf(command.input, PUBLIC_FIELDS), login.credentials.sessionToken];
      const explain = (error: SdkError) => explainAwsAnswer(error, secrets, `${service}:${action}`);
      const send = (abortSignal: AbortSignal) => clientFor(login, endpoint).send(command as never, { abortSignal });
      try {
        return (await withDeadline((signal) => sendWithRetries(send, explain, remaining, signal), remaining)) as Output;
      } catch (error) {
        const { name, message } = error as Error;
        throw name === 'EndpointError' ? new PlatformError('misconfigured', message) : unreachable(peer, error);
      }
    }, options);
  };
}

function configOf({ region, credentials, variants }: Login, endpoint: string | undefined): object {
  return {
    region,
    // Copy the credentials, because the SDK modifies this object.
    credentials: { ...credentials },
    // The SDK refuses to combine a custom endpoint with the FIPS or dual-stack variant.
    ...(endpoint ? { endpoint, useFipsEndpoint: false, useDualstackEndpoint: false } : variants),
    // A profile's `endpoint_url` often names another vendor's S3, which must not receive secrets.
    ignoreConfiguredEndpointUrls: true,
    defaultsMode: 'standard',
    retryMode: 'standard',
    // Disable the SDK's retries, because it would also repeat a write that may already have taken effect.
    maxAttempts: 1,
  };
}

/**
 * Calls `send`, and retries failures for as long as `pauseMsAfter` allows. `explain` converts AWS's error responses.
 */
async function sendWithRetries(
  send: (signal: AbortSignal) => Promise<unknown>,
  explain: (error: SdkError) => PlatformError | undefined,
  { isHarmless = false }: CallOptions,
  signal: AbortSignal,
): Promise<unknown> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await send(signal);
    } catch (thrown) {
      const { $metadata, $response } = thrown as SdkError;
      const answer = explain(thrown as SdkError);
      if (answer === undefined && !RESETS.has((thrown as PlatformError).type)) throw thrown;
      const kind = answer?.kind ?? 'unreachable';
      // The SDK has corrected its clock from the response, so a request that was denied for clock skew can succeed now.
      if (kind === 'denied' && $metadata?.clockSkewCorrected && attempt === 1) continue;
      const retryAfter = $response?.headers['retry-after'] ?? null;
      const pauseMs = pauseMsAfter({ attempt, kind, isHarmless, retryAfter }, Math.random());
      if (pauseMs === undefined) throw answer ?? thrown;
      await sleep(pauseMs, undefined, { signal });
    }
  }
}
