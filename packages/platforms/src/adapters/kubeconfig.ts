/**
 * Finds the address of the Kubernetes cluster and the credentials for it. It uses the first source that applies: the
 * files in `KUBECONFIG`, the pod's service account if `KUBERNETES_SERVICE_HOST` is set, or `~/.kube/config`.
 */

import { createReadStream } from 'node:fs';
import { access } from 'node:fs/promises';
import { delimiter, dirname, join, resolve } from 'node:path';
import { decodeLossyText, readAtMost, whyNotText } from '@rollcall/core/text';
import { Lexer, parse, YAMLError } from 'yaml';
import { codeOf } from '../error-text.ts';
import { PlatformError } from '../secret-store.ts';
import type { Environment } from './call-api.ts';
import { type Credential, type Plugin, runPlugin } from './kubernetes-plugin.ts';

export interface ClusterAccess {
  readonly server: string;
  readonly token: string | undefined;
  readonly tls: Readonly<Partial<Record<'ca' | 'cert' | 'key' | 'servername', string>>>;
}

/** A kubeconfig or one entry in it, with the directory that its paths are relative to. */
interface Section {
  readonly fields: Readonly<Record<string, unknown>>;
  readonly directory: string;
}

type RunPlugin = (plugin: Plugin) => Promise<Credential>;

const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
/** The largest file that is read. It is enough for 700 clusters with their certificates. */
const FILE_BYTES = 4_194_304; // 4 MiB
/** Limits the parser's memory, which grows with the tokens. A cluster with its user and context has about 200. */
const YAML_TOKENS = 300_000;
const YAML_DEPTH = 100;
const EXTRACT = 'save one context with `kubectl config view --minify --flatten`';
const EXEC_EXTENSION = 'client.authentication.k8s.io/exec';

/**
 * Returns the API server's URL, with the token and TLS settings for it. `run` executes the kubeconfig's credential
 * plugin (`exec`), if it has one, and its errors are passed on. Throws a `misconfigured` `PlatformError` if there is no
 * cluster, if a file is unreadable or invalid, or if the kubeconfig uses plain HTTP, `insecure-skip-tls-verify`, or an
 * unsupported way to authenticate.
 */
export async function findCluster(
  environment: Environment,
  run: RunPlugin = (plugin) => runPlugin(plugin, environment),
): Promise<ClusterAccess> {
  const { KUBECONFIG: files, KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443', HOME } = environment;
  if (files) return readKubeconfig(files.split(delimiter), run);
  if (!host) return readKubeconfig(HOME ? [join(HOME, '.kube/config')] : [], run);
  return {
    server: `https://${host.includes(':') ? `[${host}]` : host}:${port}`,
    token: await readText(`${SERVICE_ACCOUNT}/token`),
    tls: { ca: await readText(`${SERVICE_ACCOUNT}/ca.crt`) },
  };
}

/**
 * Merges the files and resolves the current context. As in kubectl, missing files are skipped, and the first file that
 * defines a name takes precedence.
 */
async function readKubeconfig(paths: readonly string[], run: RunPlugin): Promise<ClusterAccess> {
  const files: Section[] = [];
  for (const path of paths) if ((await access(path).catch(codeOf)) !== 'ENOENT') files.push(await readYaml(path));
  if (files.length === 0) throw misconfigured('found no cluster: set KUBECONFIG to the path of a kubeconfig');
  const context = findSection(files, 'context', files.map((file) => textOf(file, 'current-context')).find(Boolean));
  const cluster = findSection(files, 'cluster', textOf(context, 'cluster'));
  const server = textOf(cluster, 'server') ?? '';
  if (URL.parse(server)?.protocol !== 'https:' || cluster.fields['insecure-skip-tls-verify'] === true)
    throw misconfigured('the kubeconfig needs an https server, without insecure-skip-tls-verify');
  const credential = await credentialOf(findSection(files, 'user', textOf(context, 'user')), cluster, run);
  const tls = {
    ca: await pemOf(cluster, 'certificate-authority'),
    servername: textOf(cluster, 'tls-server-name'),
    cert: credential.cert,
    key: credential.key,
  };
  return {
    server: server.replace(/\/$/, ''),
    token: credential.token,
    tls: Object.fromEntries(Object.entries(tls).filter(([, value]) => value !== undefined)),
  };
}

async function credentialOf(user: Section, cluster: Section, run: RunPlugin): Promise<Credential> {
  // If one of these fields were ignored, Rollcall would act as a different user than kubectl does.
  const unsupported = ['as', 'auth-provider', 'username'].find((name) => user.fields[name]);
  if (unsupported)
    throw misconfigured(
      `the kubeconfig uses \`${unsupported}\`, which is not supported: use a token, a certificate or exec`,
    );
  const exec = user.fields['exec'] as (Plugin & { readonly provideClusterInfo?: boolean }) | undefined;
  if (exec) {
    const details = exec.provideClusterInfo ? await detailsOf(cluster) : {};
    return run({ ...exec, directory: user.directory, cluster: { server: textOf(cluster, 'server'), ...details } });
  }
  return {
    token: (await fileOf(user, 'tokenFile')) ?? textOf(user, 'token'),
    cert: await pemOf(user, 'client-certificate'),
    key: await pemOf(user, 'client-key'),
  };
}

/**
 * Returns the cluster details for a plugin with `provideClusterInfo`. Other plugins do not receive them, because a CA
 * can be too large for an environment variable.
 */
async function detailsOf(cluster: Section): Promise<object> {
  const ca = await pemOf(cluster, 'certificate-authority');
  return {
    'tls-server-name': textOf(cluster, 'tls-server-name'),
    'certificate-authority-data': ca && Buffer.from(ca).toString('base64'),
    'proxy-url': textOf(cluster, 'proxy-url'),
    config: findNamed(cluster, 'extension', EXEC_EXTENSION),
  };
}

/** Returns the entry called `name` in a list such as `clusters`, for the `kind` `cluster`. */
function findNamed({ fields }: Section, kind: string, name: string | undefined): Section['fields'] | undefined {
  const list = fields[`${kind}s`];
  return Array.isArray(list) ? list.find((item) => item?.name === name)?.[kind] : undefined;
}

function findSection(files: readonly Section[], kind: string, name: string | undefined): Section {
  for (const file of files) {
    const fields = findNamed(file, kind, name);
    if (fields) return { fields, directory: file.directory };
  }
  throw misconfigured(`the kubeconfig has no current ${kind}: check \`kubectl config view --minify\``);
}

function textOf({ fields }: Section, name: string): string | undefined {
  const value = fields[name];
  return typeof value === 'string' && value !== '' ? value : undefined;
}

/** Returns the content of the file whose path is in the field `name`, or `undefined` if the field is not set. */
async function fileOf(section: Section, name: string): Promise<string | undefined> {
  const path = textOf(section, name);
  return path && readText(resolve(section.directory, path));
}

/** Returns PEM text from the base64 field `NAME-data` or, if that is not set, from the file in the field `NAME`. */
async function pemOf(section: Section, name: string): Promise<string | undefined> {
  const data = textOf(section, `${name}-data`);
  if (data === undefined) return fileOf(section, name);
  // Node silently skips invalid base64. With an empty CA, the connection would then trust the machine's CAs.
  if (!/^[\w+/-]{2,}=*$/.test(data.replaceAll(/\s/g, '')))
    throw misconfigured(`${name}-data in the kubeconfig is not base64`);
  return Buffer.from(data, 'base64').toString();
}

async function readYaml(path: string): Promise<Section> {
  const text = await readFile(path, EXTRACT);
  if (isTooComplex(text)) throw misconfigured(`${path} has too many entries: ${EXTRACT}`);
  try {
    // `uniqueKeys` is off because the check for repeated keys takes quadratic time.
    return {
      fields: parse(text, { logLevel: 'error', uniqueKeys: false, prettyErrors: false }) ?? {},
      directory: dirname(path),
    };
  } catch (error) {
    // Report only the line number, because the parser's message can quote secrets from the file.
    const where = error instanceof YAMLError ? ` in line ${text.slice(0, error.pos[0]).split('\n').length}` : '';
    throw misconfigured(`${path} is not valid YAML${where}`);
  }
}

function isTooComplex(text: string): boolean {
  let tokens = 0;
  let depth = 0;
  for (const token of new Lexer().lex(text)) {
    tokens += 1;
    if (token === '[' || token === '{') depth += 1;
    if (token === ']' || token === '}') depth -= 1;
    if (tokens > YAML_TOKENS || depth > YAML_DEPTH) return true;
  }
  return false;
}

async function readText(path: string): Promise<string> {
  return (await readFile(path, 'check that this is the right file')).trim();
}

async function readFile(path: string, ifTooLarge: string): Promise<string> {
  const bytes = await readAtMost(createReadStream(path), FILE_BYTES).catch((error: unknown) => {
    const cause = codeOf(error) === 'EFBIG' ? `it has more than ${FILE_BYTES} bytes; ${ifTooLarge}` : codeOf(error);
    throw misconfigured(`cannot read ${path}: ${cause}`);
  });
  const text = decodeLossyText(bytes);
  if (text === undefined) throw misconfigured(`cannot read ${path}: ${whyNotText(bytes)}`);
  return text;
}

function misconfigured(message: string): PlatformError {
  return new PlatformError('misconfigured', message);
}
