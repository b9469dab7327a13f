/** Finds Google's Application Default Credentials. If there are none, the error says why. */
import { pathProblems } from '@rollcall/core/text';
import { GoogleAuth, gcpMetadata } from 'google-auth-library';
import * as internals from 'google-auth-library/build/src/util.js';
import { codeOf } from '../error-text.ts';
import { PlatformError } from '../secret-store.ts';
import { parseMembers } from '../single-value.ts';
import { answered, type Environment, kindOfStatus, unreachable } from './call-api.ts';
import { readCloudFile } from './cloud-file.ts';
import { type CredentialSource, TOKEN_REQUEST_MS } from './cloud-login.ts';
import { type GoogleFetch, withGoogleFetch } from './google-transport.ts';
import { outboundFetch } from './outbound.ts';

/** An error of OAuth, or of a Google API. */
interface Refusal {
  readonly error?: string | { readonly status?: string; readonly message?: string };
  readonly error_description?: string;
}

const KEY_FILE = 'GOOGLE_APPLICATION_CREDENTIALS';
/** The library warns about untrusted input unless it has opened that variable's file itself. */
const { suppressAdcWarning } = internals as unknown as { suppressAdcWarning: <Result>(work: () => Result) => Result };

/** The source returns the headers for a request. */
export async function openGoogleCredentials(
  environment: Environment,
): Promise<CredentialSource<Record<string, string>>> {
  // Every path names its project. Without `projectId`, the library asks gcloud and the metadata server for one.
  const auth = new GoogleAuth({ scopes: 'https://www.googleapis.com/auth/cloud-platform', projectId: '-' });
  const keyFile = environment[KEY_FILE];
  // The option `keyFile` prints a warning, and fails on a byte-order mark.
  if (keyFile) auth.jsonContent = parseMembers(await readCloudFile(KEY_FILE, keyFile)) ?? {};
  // The library remembers a missing metadata server for good, although that of a new pod may only be late.
  gcpMetadata.resetIsAvailableCache();

  // The library's messages may quote a key or a token, so errors are explained from the last request.
  let failure: PlatformError | undefined;
  const send: GoogleFetch = async (url, init) => {
    const { cert, key } = init.agent?.options ?? {};
    try {
      const response = await outboundFetch(url, { ...init, timeoutMs: TOKEN_REQUEST_MS, tls: { cert, key } });
      failure = response.ok ? undefined : await explainRefusal(url, init, response.clone());
      return response;
    } catch (error) {
      failure = unreachable(url.host, init.signal?.aborted ? { code: 'ETIMEDOUT' } : error);
      throw error;
    }
  };

  return async () => {
    try {
      return Object.fromEntries(await withGoogleFetch(send, () => suppressAdcWarning(() => auth.getRequestHeaders())));
    } catch (error) {
      const { kind, message } =
        auth.isGCE === false ? explainAbsence(failure) : (failure ?? explainFile(error, keyFile));
      throw new PlatformError(kind, `found no usable Google Cloud credentials: ${message}`);
    }
  };
}

async function explainRefusal(
  { host }: URL,
  { body, headers }: RequestInit,
  response: Response,
): Promise<PlatformError> {
  const { error, error_description }: Refusal = parseMembers(await response.text()) ?? {};
  const [type = '', text = ''] =
    typeof error === 'string' ? [error, error_description] : [error?.status, error?.message];
  const { status } = response;
  // OAuth refuses a key with 400, and a VM without a service account gets 404.
  const kind = status === 429 || status >= 500 ? kindOfStatus(status) : 'denied';
  const sent = await new Response(body).text();
  const secrets = [sent, [...new URLSearchParams(sent).values()], new Headers(headers).get('authorization')];
  return answered(host, status, { kind, type, text }, secrets);
}

function explainAbsence(ofMetadata: PlatformError | undefined): PlatformError {
  const advice = `set ${KEY_FILE}, run \`gcloud auth application-default login\`, or attach a service account`;
  return new PlatformError('denied', ofMetadata ? `${advice} (${ofMetadata.message})` : advice);
}

function explainFile(error: unknown, keyFile: string | undefined): PlatformError {
  const file = keyFile ? `the file in ${KEY_FILE}` : "gcloud's application_default_credentials.json";
  const problem = pathProblems.get(codeOf(error));
  return new PlatformError(
    'misconfigured',
    problem
      ? `cannot read ${file}, or a file that it refers to: ${problem}`
      : `${file} is not a valid JSON credential, or its credential source returned no token (${codeOf(error)})`,
  );
}
