/** Finds credentials with the chain of the AWS SDK, and explains why it found none. */
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { pathProblems } from '@rollcall/core/text';
import type { HttpRequest } from '@smithy/core/protocols';
import { codeOf } from '../error-text.ts';
import { isPlatformError, PlatformError } from '../secret-store.ts';
import { explainAwsAnswer, type SdkError } from './aws-errors.ts';
import { type AwsSettings, missingProfile } from './aws-settings.ts';
import { hostOf, sendAwsRequest } from './aws-transport.ts';
import type { Environment } from './call-api.ts';
import { type CredentialSource, TOKEN_REQUEST_MS } from './cloud-login.ts';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** By the key in a profile that selects the source. The SDK's own messages may quote the output of a process. */
const PROFILE_ADVICE: Readonly<Record<string, string>> = {
  mfa_serial: 'needs an MFA code: use the keys from `aws configure export-credentials`',
  credential_process: 'has a credential_process that failed: run that command to see why',
  sso_account_id: 'has no valid SSO session: run `aws sso login`',
  login_session: 'has no valid session: run `aws login`',
  role_arn: 'has no credentials with which to assume its role: check the source of its credentials',
};

const ignore = (): void => undefined;
/** Without a logger, the SDK prints its messages to standard error. */
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Keys in `environment`, or else profiles, web identity, and the role of the container or instance. */
export function openAwsChain(
  environment: Environment,
  settings: AwsSettings,
  region: string | undefined,
): CredentialSource<AwsCredentials> {
  // Some sources replace the error of a request with their own.
  let outage: PlatformError | undefined;
  let secrets: unknown;
  async function handle(request: HttpRequest): ReturnType<typeof sendAwsRequest> {
    secrets = [
      request.headers,
      new URLSearchParams(Buffer.from(request.body ?? '').toString()).get('WebIdentityToken'),
    ];
    try {
      const sent = await sendAwsRequest(request, settings.ca, { timeoutMs: TOKEN_REQUEST_MS });
      const status = sent.response.statusCode;
      outage = status < 500 ? undefined : new PlatformError('unreachable', `${hostOf(request)} answered ${status}`);
      return sent;
    } catch (error) {
      if (!isPlatformError(error)) throw error;
      outage = error;
      // The SDK decides by `code` whether to retry.
      throw Object.assign(error, { code: error.type });
    }
  }
  // Some sources read only one of these. A region in `clientConfig` would override a profile's `sso_region`.
  const clientConfig = { requestHandler: { handle } };
  const parentClientConfig = { ...clientConfig, ...(region ? { region } : {}) };
  const chain = defaultProvider({ ...settings.files, logger, clientConfig, parentClientConfig });

  return async () => {
    const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_SESSION_TOKEN } = environment;
    if (accessKeyId && secretAccessKey)
      return { accessKeyId, secretAccessKey, ...(AWS_SESSION_TOKEN ? { sessionToken: AWS_SESSION_TOKEN } : {}) };
    return chain().catch((error: unknown) => {
      const { kind, message } =
        explainAwsAnswer(error as SdkError, secrets) ?? outage ?? explainSource(error, settings);
      // A store would take `not_found` for a missing secret.
      throw new PlatformError(kind === 'not_found' ? 'denied' : kind, `found no usable AWS credentials: ${message}`);
    });
  };
}

/** The chain reports only that all its sources failed, so this names the source that is configured. */
function explainSource(error: unknown, settings: AwsSettings): Pick<PlatformError, 'kind' | 'message'> {
  const problem = pathProblems.get(codeOf(error));
  if (problem !== undefined)
    return {
      kind: 'misconfigured',
      message: `cannot read the token file of the web identity or container: ${problem}`,
    };
  const advice = Object.entries(PROFILE_ADVICE).find(([key]) => settings.profile?.[key] !== undefined)?.[1];
  if (advice !== undefined) return { kind: 'denied', message: `the profile ${settings.profileName} ${advice}` };
  if (process.env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'] || process.env['AWS_CONTAINER_CREDENTIALS_FULL_URI'])
    return {
      kind: 'unreachable',
      message: "the container's credential endpoint returned no credentials: check the role of the task or pod",
    };
  const message = `the environment, the profile ${settings.profileName} and the instance role provide none`;
  return missingProfile(settings) ?? { kind: 'denied', message };
}
