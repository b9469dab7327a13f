/**
 * Computes the files that `rollcall service add` writes: a drop-in for the agent's configuration, which declares the
 * service's "token file" (where the agent writes the secret), and, with `--proxy`, the configuration that makes nginx,
 * HAProxy or Caddy check the token. Nothing is written here, so invalid input fails before anything has changed.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import {
  type ConfigSource,
  generatedText,
  isAuthorization,
  type ProxiedService,
  type ProxyConfiguration,
  readAgentConfig,
  type TokenFileConfig,
  tokenFileList,
} from '@rollcall/protocol';
import type { ConfigFile } from '../config/config-files.ts';
import { usageError } from '../usage-error.ts';
import { type AgentSetup, findDropIn } from './local-agent.ts';
import { configureProxy, type ProxyName, proxies } from './proxies.ts';
import { flagOf, parseSetting, type Settings } from './settings.ts';

type ProxyFlags = Pick<
  ProxiedService,
  'innerToken' | 'keepAuthorization' | 'exemptPaths' | 'hasFormerLines' | 'setsUwsgiParams'
>;

export interface WantedService extends ProxyFlags {
  readonly name: string;
  readonly settings: Settings;
  /** Whether the agent knows the secret as a signing or encryption key. */
  readonly isKey?: boolean;
  readonly proxy?: ProxyName | undefined;
  readonly proxyConfig?: readonly string[] | undefined;
}

export interface ServicePlan {
  readonly tokenFile: TokenFileConfig;
  readonly dropIn: ConfigFile;
  readonly proxied?: ProxiedService;
  readonly proxyFiles: readonly ConfigFile[];
  /** The lines that must be added to the proxy's own configuration. */
  readonly additions: ProxyConfiguration['additions'];
}

/**
 * Returns the plan for the service. Throws `usage` for incomplete or conflicting flags, `config_invalid` if the agent
 * would reject the result, and `service_configured_elsewhere` if another file already declares the service.
 */
export function planService(setup: AgentSetup, wanted: WantedService): ServicePlan {
  assertComplete(wanted);
  const { name, proxy, keepAuthorization } = wanted;
  const { file, others } = findDropIn(setup, name);
  const text = formatDropIn({ ...defaultsOf(setup, wanted), ...wanted.settings, name });
  const tokenFile = validate(setup, others, { file, text });
  const plan = { tokenFile, dropIn: { path: file, text } };
  const { service, owner, group, reload } = tokenFile;
  const proxied = proxiedServiceOf(setup, tokenFile, wanted);
  if (proxy === undefined || service === undefined || proxied === undefined)
    return { ...plan, proxyFiles: [], additions: [] };
  if (reload === undefined)
    throw usageError(
      `the agent must reload ${proxy} when the token changes`,
      `Specify how to reload it, for example with \`${proxies[proxy].reloadFlag}\`.`,
    );
  const account = setup.hasSystemd && reload.by === 'unit' ? proxies[proxy].packaged.group : undefined;
  const isReadableByGroup = group === account && (tokenFile.mode & 0o040) !== 0;
  if (account !== undefined && owner !== account && !isReadableByGroup) {
    const hint = 'Keep the default group and mode. Give another program its own token file with --send-only.';
    throw usageError(`the user ${account} could not read the files that the proxy needs to start`, hint);
  }
  if (keepAuthorization === true && isAuthorization(service.header))
    throw usageError('--keep-authorization would pass the shared token to the service', 'Use --inner-token-file.');
  for (const path of wanted.exemptPaths ?? []) assertExemptable(path, service.probeUrl);
  if ((wanted.exemptPaths ?? []).join().length > EXEMPT_CHARACTERS)
    throw usageError(`the exempt paths have more than ${EXEMPT_CHARACTERS} characters in total`);
  const { files, additions } = configureProxy(proxy, proxied);
  return { ...plan, proxied, proxyFiles: withReaders(files, tokenFile), additions };
}

/**
 * Returns the input for generating a proxy's configuration, or `undefined` if the token file has no service with an
 * access log.
 */
export function proxiedServiceOf(
  setup: AgentSetup,
  { name, path, service }: TokenFileConfig,
  { innerToken, keepAuthorization, exemptPaths, hasFormerLines, setsUwsgiParams }: ProxyFlags,
): ProxiedService | undefined {
  if (service?.accessLog === undefined) return undefined;
  return {
    ...service,
    name,
    tokenFile: path,
    accessLog: service.accessLog,
    directory: proxyDirectoryOf(setup, name),
    adminDirectory: setup.hasSystemd ? '/var/lib/caddy' : `${setup.home}/proxy`,
    innerToken,
    keepAuthorization,
    exemptPaths: [...new Set(exemptPaths)].sort(),
    hasFormerLines,
    setsUwsgiParams,
  };
}

/**
 * Returns the proxy's files for writing. A file that contains a secret is readable only for the token file's owner and
 * group.
 */
export function withReaders(files: ProxyConfiguration['files'], { owner, group }: TokenFileConfig): ConfigFile[] {
  return files.map(({ path, text, isSecret }) => ({
    path,
    text,
    ...(isSecret === true ? { readers: { owner, group } } : {}),
  }));
}

/** The limit for all exempt paths together. They form one pattern, and nginx refuses a parameter above 4,096 bytes. */
const EXEMPT_CHARACTERS = 1_000;

function assertExemptable(path: string, probeUrl: string): void {
  if (!/^\/[\w./~+:@=-]*$/.test(path) || /\/\/|\/\.\.?(?:\/|$)/.test(path))
    throw usageError(
      '--exempt-path takes one exact path, such as /healthz',
      'Use letters, digits and / . _ - ~ + : @ =, without a query, a wildcard or a dot segment.',
    );
  if (path === new URL(probeUrl).pathname)
    throw usageError('--url must require the token, but its path is exempt', 'Choose another page for --url.');
}

/** Returns the directory for the generated proxy configuration of a service. */
export function proxyDirectoryOf({ home }: AgentSetup, name: string): string {
  return `${home}/proxy/${name}`;
}

/** Counts the settings that say whether the program checks the token or only sends it. At most one is allowed. */
export function countRoles(settings: Settings): number {
  return ['probe_url', 'probe_command', 'send_only'].filter((key) => Boolean(settings[key])).length;
}

function assertComplete(wanted: WantedService): void {
  const { name, settings, proxy, innerToken, keepAuthorization, exemptPaths, proxyConfig } = wanted;
  parseSetting('name', name);
  const roles = countRoles(settings);
  const restarts = settings['restart_unit'] !== undefined;
  const lacksRequiredRole = roles === 0 && !restarts && wanted.isKey !== true;
  if (roles > 1 || lacksRequiredRole) {
    const hint =
      'Use --url for a service that checks the token, and --send-only for a program that only sends it. A key that signs or encrypts needs neither flag, once the agent has received the key.';
    throw usageError('specify one of --url, --probe-command and --send-only', hint);
  }
  if (proxy !== undefined && settings['probe_url'] === undefined) throw usageError('--proxy requires --url');
  if (proxy === undefined && innerToken !== undefined) throw usageError('--inner-token-file requires --proxy');
  if (proxy === undefined && keepAuthorization === true) throw usageError('--keep-authorization requires --proxy');
  if (proxy === undefined && (exemptPaths ?? proxyConfig) !== undefined)
    throw usageError('--exempt-path and --proxy-config require --proxy');
  if (proxy !== 'haproxy' && (proxyConfig ?? []).length > 1)
    throw usageError('--proxy-config accepts only one file, the proxy’s main configuration');
}

/** Returns the default settings: the paths, and for a proxy also its log, and its group and reload under systemd. */
function defaultsOf({ home, isPackaged, hasSystemd }: AgentSetup, { name, settings, proxy }: WantedService): Settings {
  const places = {
    path: `${home}/tokens/${name}`,
    socket:
      isPackaged || (settings['probe_url'] ?? settings['probe_command']) === undefined
        ? undefined
        : `${home}/${name}.sock`,
  };
  if (proxy === undefined) return places;
  const { packaged, logName } = proxies[proxy];
  const hasReload = Object.keys(settings).some((key) => /^re(?:load|start)_(?!signal|timeout)/.test(key));
  return {
    ...places,
    access_log: `${isPackaged ? packaged.logDirectory : `${home}/log`}/${logName(name)}`,
    group: hasSystemd ? packaged.group : undefined,
    ...(hasSystemd && !hasReload ? packaged.reload : {}),
  };
}

/**
 * Returns the drop-in's YAML. Values are written as JSON, which is valid YAML and cannot be misread as another type.
 * The keys have a fixed order, so that the order of the flags does not change the file.
 */
export function formatDropIn(settings: Settings): string {
  const lines = Object.values(tokenFileList.items)
    .filter(({ key }) => settings[key] !== undefined)
    .map(({ key }, at) => `  ${at === 0 ? '-' : ' '} ${key}: ${JSON.stringify(settings[key])}`);
  return generatedText('token_files:', lines);
}

/**
 * Parses the configuration with the new drop-in `own`, as the agent will, and returns its token file. Throws
 * `config_invalid`. Problems in `own` refer to flags rather than to the file, which does not exist yet.
 */
export function validate(
  { main, stateDir }: AgentSetup,
  others: readonly ConfigSource[],
  own: ConfigSource,
): TokenFileConfig {
  try {
    return readAgentConfig(main, {}, { state: stateDir }, [...others, own]).tokenFiles?.at(-1) as TokenFileConfig;
  } catch (error) {
    if (!isRollcallError(error, 'config_invalid')) throw error;
    const problems = [error.details['problems'] ?? []]
      .flat()
      .map(String)
      .map((problem) =>
        problem.startsWith(own.file)
          ? problem.replace(/^.*?: token_files\.(\w+)/, (_place, key: string) => flagOf(key))
          : problem,
      );
    throw new RollcallError('config_invalid', { problems });
  }
}
