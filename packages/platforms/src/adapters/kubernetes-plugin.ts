/**
 * Runs the `exec` command of a kubeconfig, through which EKS, GKE and AKS issue their credentials.
 * https://kubernetes.io/docs/reference/config-api/client-authentication.v1/
 */
import { resolve } from 'node:path';
import { decodeText } from '@rollcall/core/text';
import { readCommand } from '../command.ts';
import { codeOf } from '../error-text.ts';
import type { Environment } from '../proxy-choice.ts';
import { PlatformError } from '../secret-store.ts';
import { parseMembers } from '../single-value.ts';
import { runCommand } from './run-command.ts';

export interface Plugin {
  readonly apiVersion: string;
  readonly command: string;
  readonly args?: readonly string[] | null;
  readonly env?: readonly { readonly name: string; readonly value: string }[] | null;
  /** The directory of the kubeconfig. */
  readonly directory: string;
  readonly cluster: object;
}

export interface Credential {
  readonly token?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** From now on. */
  readonly validForMs?: number;
}

export const PLUGIN_TIMEOUT_MS = 30_000;
const OUTPUT_BYTES = 1_048_576;

export async function runPlugin(
  { apiVersion, command, args, env, directory, cluster }: Plugin,
  environment: Environment,
): Promise<Credential> {
  const info = { apiVersion, kind: 'ExecCredential', spec: { interactive: false, cluster } };
  let cause: string;
  try {
    const added = Object.fromEntries((env ?? []).map(({ name, value }) => [name, value]));
    const program = command.includes('/') ? resolve(directory, command) : command;
    const { output, failure } = await readCommand(runCommand, [program, ...(args ?? [])], {
      environment: { ...environment, ...added, KUBERNETES_EXEC_INFO: JSON.stringify(info) },
      timeoutMs: PLUGIN_TIMEOUT_MS,
      maxBytes: OUTPUT_BYTES,
      isAttached: true,
    });
    const credential = failure === undefined ? parseCredential(output) : undefined;
    if (credential !== undefined) return credential;
    cause = `it ${failure ?? 'printed no ExecCredential with a token or a certificate'}`;
  } catch (error) {
    cause = codeOf(error);
  }
  throw new PlatformError('denied', `the kubeconfig's command ${command} returned no credential: ${cause}`);
}

function parseCredential(output: Uint8Array): Credential | undefined {
  const status = (parseMembers(decodeText(output) ?? '')?.['status'] ?? {}) as Readonly<Record<string, unknown>>;
  const [token, cert, key, expiry = ''] = ['token', 'clientCertificateData', 'clientKeyData', 'expirationTimestamp']
    .map((name) => status[name])
    .map((value) => (typeof value === 'string' ? value : undefined));
  const validForMs = Date.parse(expiry) - Date.now();
  return token || (cert && key) ? { token, cert, key, ...(!Number.isNaN(validForMs) && { validForMs }) } : undefined;
}
