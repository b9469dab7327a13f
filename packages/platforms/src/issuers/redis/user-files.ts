/**
 * Saves a Redis server's ACL users to disk after the issuer has changed them, so that they survive a restart. With an
 * aclfile, it uses ACL SAVE. Without one, it needs CONFIG REWRITE, which is risky: that command also copies users and
 * modules from included files and command-line arguments into the main configuration file, and a server that finds one
 * of them defined twice does not start. So this file first checks whether a rewrite is safe.
 */
import { describeError } from '../../error-text.ts';
import type { IssuerContext, ServerFiles } from '../../issuer-provider.ts';
import { countCalls, type Facts, readInfo, readSetting } from './replies.ts';
import type { Server } from './servers.ts';
import { DEFAULT_USER, issuerUserOf, PAGE, type RedisSettings, serversOf } from './settings.ts';
import { readUsers } from './users.ts';

/** How a server can save its users. */
export interface Saving {
  /** The command that saves the users. Absent if no command is safe. */
  readonly command?: readonly string[];
  /** Why the users cannot be saved, with the remedy. */
  readonly obstacle?: string;
  readonly warning?: string;
}

const ACL_SAVE = ['ACL', 'SAVE'];
const REMEDY = `start it with an aclfile (${PAGE}#move-to-an-aclfile)`;
/** Modules that are built into Valkey and Redis 8, and that no configuration line loads. */
const BUILT_IN = ['module lua', 'module vectorset'];
/** The size limit for the configuration file. The file that Redis ships has over 100 KB of comments. */
const CONFIG_BYTES = 1024 * 1024;
const OWN_HOST = /^(?:localhost|127\.0\.0\.1|::1)$/;

/** Decides how each server saves its users, and saves them. The agent stores what it learns about their files. */
export class UserFiles {
  readonly #issuer: string;
  readonly #readFile: IssuerContext['readFile'];
  /** For each server, the entries that its configuration file is known to contain, such as `user NAME`. */
  readonly #known: NonNullable<ServerFiles['contents']>;

  constructor(settings: RedisSettings, { readFile, serverFiles: files = { contents: {} } }: IssuerContext) {
    this.#readFile = readFile;
    this.#issuer = issuerUserOf(settings);
    // The setup in release 0.4 finished with a rewrite, so its servers' files contain all users and modules.
    files.contents ??= Object.fromEntries(serversOf(settings).map((name) => [name, 'all']));
    this.#known = files.contents;
  }

  /** Returns how the server can save its users, or why it cannot. Changes nothing on the server. */
  async inspect(server: Server): Promise<Saving> {
    const aclfile = await readSetting(server, 'aclfile');
    if (aclfile === undefined) return this.#inspectWithoutConfig(server);
    if (aclfile !== '') return { command: ACL_SAVE };
    if (!server.info['config_file']) return { obstacle: unsaved('the server has no file in which to save its users') };
    // If ACL DRYRUN is unavailable, assume that the rewrite is allowed, so that a rotation after a leak still works.
    if ((await server.send('ACL', 'DRYRUN', this.#issuer, 'CONFIG', 'REWRITE').catch(() => 'OK')) !== 'OK')
      return { obstacle: unsaved('the issuer is not allowed to run CONFIG REWRITE') };
    const copied = await this.#findCopied(server);
    if (copied !== undefined)
      return {
        obstacle: unsaved(`CONFIG REWRITE could duplicate the ${copied.slice(0, 40)} and break the next start`),
      };
    return {
      command: ['CONFIG', 'REWRITE'],
      warning: `A server has no aclfile, so the issuer saves its users with CONFIG REWRITE. If an included file or a command-line argument defines a user or loads a module, the server fails to start after any CONFIG REWRITE. To repair or prevent that, ${REMEDY}.`,
    };
  }

  /**
   * Saves the server's users. Returns `false` if there is no safe way to do so, and throws if the command fails. The
   * first case is no error here, because it must not keep a leaked password valid. `inspect` reports it as an obstacle.
   */
  async save(server: Server): Promise<boolean> {
    const { command } = await this.inspect(server);
    if (command === undefined) return false;
    try {
      await server.send(...command);
    } catch (error) {
      if (describeError(error).includes('not configured to use an ACL file')) return false;
      throw new Error(
        `${command.join(' ')} fails, so a restart would undo the change; let the server write that file and its directory (${describeError(error)})`,
      );
    }
    // Record what the file now contains, before a restart clears the command statistics that show the rewrite.
    await this.inspect(server);
    return true;
  }

  /**
   * Returns a loaded user or module that the main configuration file may not contain yet, so that a rewrite could
   * duplicate it. Returns `undefined` if there is none.
   */
  async #findCopied(server: Server): Promise<string | undefined> {
    const info = await readInfo(server);
    const users = await readUsers(server);
    const modules = Object.keys(info).filter((name) => name.startsWith('module ') && !BUILT_IN.includes(name));
    const loaded = [...modules, ...[...users.keys()].map((name) => `user ${name}`)];
    const isRewritten = countCalls(info, 'config|rewrite').succeeded > 0;
    const before = this.#known[server.name] ?? [];
    const known = lastingOf(isRewritten || before === 'all' ? loaded : before, info);
    this.#known[server.name] = known;
    if (isRewritten) return undefined;
    const text = await this.#readMainFile(server);
    // Without included files, two users are safe even without a line: the setup creates the issuer's user with a
    // command, and `default` always exists.
    const undeclared = /^\s*include\s/im.test(text ?? '') ? [] : [`user ${this.#issuer}`, `user ${DEFAULT_USER}`];
    const harmless = [...undeclared, ...(text === undefined ? known : declaredIn(text, modules))];
    return loaded.find((name) => !harmless.includes(name));
  }

  /**
   * Returns the text of the server's main configuration file, or `undefined` if the issuer cannot read it. That
   * includes a server on another host or in a container, where the same path refers to a different file.
   */
  async #readMainFile({ host, info }: Server): Promise<string | undefined> {
    const path = info['config_file'] ?? '';
    if (!OWN_HOST.test(host) || isContainer(info) || !path.startsWith('/')) return undefined;
    return this.#readFile(path, CONFIG_BYTES).then(
      (bytes) => Buffer.from(bytes).toString(),
      () => undefined,
    );
  }

  /** Inspects a server on which CONFIG is unavailable. Only an earlier ACL SAVE shows whether it has an aclfile. */
  async #inspectWithoutConfig(server: Server): Promise<Saving> {
    const { succeeded, failed } = countCalls(await readInfo(server), 'acl|save');
    if (succeeded + failed > 0) this.#known[server.name] = succeeded > 0 ? ['aclfile'] : [];
    if (this.#known[server.name]?.includes('aclfile')) return { command: ACL_SAVE };
    if (failed > 0)
      return {
        command: ACL_SAVE,
        obstacle: `${unsaved('CONFIG is unavailable and ACL SAVE has failed')}, and run ACL SAVE`,
      };
    return {
      command: ACL_SAVE,
      warning: `Without CONFIG, the issuer cannot tell whether ${server.name} can save its users. Run \`ACL SAVE\` there. If that fails, ${REMEDY}.`,
    };
  }
}

/**
 * Returns the `names` that can be assumed to stay in the configuration file. For a container, that excludes modules:
 * the official image passes them as arguments, and after a restart of the container, its file no longer contains them.
 */
export function lastingOf(names: readonly string[], info: Facts): readonly string[] {
  return isContainer(info) ? names.filter((name) => !name.startsWith('module ')) : names;
}

/**
 * Returns the users and modules that the configuration text declares. A `loadmodule` line contains a path while the
 * server reports a name, so the modules count as declared only if the two counts are equal.
 */
function declaredIn(text: string, modules: readonly string[]): string[] {
  const hasModules = text.match(/^\s*loadmodule /gm)?.length === modules.length;
  return [...(text.match(/(?<=^ *)user \S+/gm) ?? []), ...(hasModules ? modules : [])];
}

function isContainer(info: Facts): boolean {
  return info['process_id'] === '1';
}

function unsaved(cause: string): string {
  return `a restart would restore the old password and lose the new one, because ${cause}; ${REMEDY}`;
}
