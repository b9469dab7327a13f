/** Turns the errors that AWS answers with into `PlatformError`s. */
import { PlatformError, type PlatformFailure } from '../secret-store.ts';
import { answered, kindOfStatus } from './call-api.ts';

/** What the SDK adds to an error. */
export interface SdkError extends Error {
  /** Absent if the SDK could not parse the answer. The message then quotes the answer. */
  readonly $fault?: string;
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean };
  readonly $response?: { readonly headers: Readonly<Record<string, string>> };
}

/** AWS answers nearly every error with status 400. */
const KINDS: readonly (readonly [RegExp, PlatformFailure])[] = [
  [/Throttl|TooManyRequests/, 'throttled'],
  [/AccessDenied|UnrecognizedClient|Signature|ExpiredToken|InvalidClientTokenId|InvalidIdentityToken/, 'denied'],
  [/NotFoundException$/, 'not_found'],
  [/^ResourceExistsException$/, 'conflict'],
  [/^IDPCommunicationError/, 'unreachable'],
];

/** `undefined`: AWS has not answered. `action` is a name such as `kms:Sign`; a login has none. */
export function explainAwsAnswer(error: SdkError, secrets: unknown, action?: string): PlatformError | undefined {
  const status = error.$metadata?.httpStatusCode;
  if (status === undefined) return undefined;
  if (status < 300) return notFromAws();
  const [type = '', text = ''] = error.$fault ? [error.name, error.message].map(withoutPlaceholder) : [];
  const kind = KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? kindOfStatus(status);
  const permission = action && type.startsWith('AccessDenied') ? permissionOf(action, text) : undefined;
  return answered('AWS', status, { kind, type, text, permission }, secrets);
}

/** The SDK declares every field of an answer optional. */
export function required<Value>(field: Value | undefined): Value {
  if (field === undefined) throw notFromAws();
  return field;
}

function notFromAws(): PlatformError {
  return new PlatformError(
    'refused',
    'the response does not look like it came from an AWS service: check the endpoint',
  );
}

function withoutPlaceholder(text: string): string {
  return /^Unknown(?:Error)?$/.test(text) ? '' : text;
}

function permissionOf(action: string, text: string): string {
  // Secrets Manager uses a customer managed key with the caller's permissions.
  if (text.includes('Access to KMS')) return action.endsWith(':GetSecretValue') ? 'kms:Decrypt' : 'kms:GenerateDataKey';
  return /not authorized to perform: ([a-z]{1,32}:\w{1,64})/.exec(text)?.[1] ?? action;
}
