/** Finds the cluster and the credentials: from `KUBECONFIG`, the pod's service account, or `~/.kube/config`. */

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

/** A part of a kubeconfig, and the directory that its paths are relative to. */
interface Section {
  readonly fields: Readonly<Record<string, unknown>>;
  readonly directory: string;
}

type RunPlugin = (plugin: Plugin) => Promise<Credential>;

const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Enough for 700 clusters with their certificates. */
const FILE_BYTES = 4_194_304; // 4 MiB
/** The parser's memory grows with the number of tokens. A cluster with its user and context has about 200. */
const YAML_TOKENS = 300_000;
const YAML_DEPTH = 100;
const EXTRACT = 'save one context with `kubectl config view --minify --flatten`';
const EXEC_EXTENSION = 'client.authentication.k8s.io/exec';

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

/** As in kubectl, missing files are skipped, and the first file that defines a name wins. */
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
  // Ignoring one of these would act as another user than kubectl does.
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

/** Only for a plugin that asks, because a CA can be too large for an environment variable. */
async function detailsOf(cluster: Section): Promise<object> {
  const ca = await pemOf(cluster, 'certificate-authority');
  return {
    'tls-server-name': textOf(cluster, 'tls-server-name'),
    'certificate-authority-data': ca && Buffer.from(ca).toString('base64'),
    'proxy-url': textOf(cluster, 'proxy-url'),
    config: findNamed(cluster, 'extension', EXEC_EXTENSION),
  };
}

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

async function fileOf(section: Section, name: string): Promise<string | undefined> {
  const path = textOf(section, name);
  return path && readText(resolve(section.directory, path));
}

async function pemOf(section: Section, name: string): Promise<string | undefined> {
  const data = textOf(section, `${name}-data`);
  if (data === undefined) return fileOf(section, name);
  // Node skips what it cannot decode, and without a CA, the connection would trust the machine's.
  if (!/^[\w+/-]{2,}=*$/.test(data.replaceAll(/\s/g, '')))
    throw misconfigured(`${name}-data in the kubeconfig is not base64`);
  return Buffer.from(data, 'base64').toString();
}

async function readYaml(path: string): Promise<Section> {
  const text = await readFile(path, EXTRACT);
  if (isTooComplex(text)) throw misconfigured(`${path} has too many entries: ${EXTRACT}`);
  try {
    // The check for repeated keys takes quadratic time.
    return {
      fields: parse(text, { logLevel: 'error', uniqueKeys: false, prettyErrors: false }) ?? {},
      directory: dirname(path),
    };
  } catch (error) {
    // The parser's message quotes the file.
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
