/**
 * Makes users survive a restart. Without an aclfile that takes CONFIG REWRITE, which also copies the users and modules of
 * included files and arguments into the main file. A server that meets one of them twice does not start.
 */
import { describeError } from '../../error-text.ts';
import type { IssuerContext, ServerFiles } from '../../issuer-provider.ts';
import { countCalls, type Facts, readInfo, readSetting } from './replies.ts';
import type { Server } from './servers.ts';
import { DEFAULT_USER, issuerUserOf, PAGE, type RedisSettings, serversOf } from './settings.ts';
import { readUsers } from './users.ts';

export interface Saving {
  /** Absent if no command is safe. */
  readonly command?: readonly string[];
  readonly obstacle?: string;
  readonly warning?: string;
}

const ACL_SAVE = ['ACL', 'SAVE'];
const REMEDY = `start it with an aclfile (${PAGE}#move-to-an-aclfile)`;
/** Parts of Valkey and Redis 8, which no line loads. */
const BUILT_IN = ['module lua', 'module vectorset'];
/** The file that Redis ships has over 100 KB of comments. */
const CONFIG_BYTES = 1024 * 1024;
const OWN_HOST = /^(?:localhost|127\.0\.0\.1|::1)$/;

export class UserFiles {
  readonly #issuer: string;
  readonly #readFile: IssuerContext['readFile'];
  readonly #known: NonNullable<ServerFiles['contents']>;

  constructor(settings: RedisSettings, { readFile, serverFiles: files = { contents: {} } }: IssuerContext) {
    this.#readFile = readFile;
    this.#issuer = issuerUserOf(settings);
    // The setup of 0.4 ended with a rewrite.
    files.contents ??= Object.fromEntries(serversOf(settings).map((name) => [name, 'all']));
    this.#known = files.contents;
  }

  /** Changes nothing at the server. */
  async inspect(server: Server): Promise<Saving> {
    const aclfile = await readSetting(server, 'aclfile');
    if (aclfile === undefined) return this.#inspectWithoutConfig(server);
    if (aclfile !== '') return { command: ACL_SAVE };
    if (!server.info['config_file']) return { obstacle: unsaved('the server has no file in which to save its users') };
    // A leak rotation must also work without DRYRUN.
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

  /** `false` if the server has no safe way to save. That must not keep a leaked password alive, so only `inspect` objects. */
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
    // Remembers what the file has now, before a restart clears the server's statistics.
    await this.inspect(server);
    return true;
  }

  /** A user or module that a rewrite may be the first to copy into the main file. */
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
    // The setup creates the issuer's user with a command, and `default` exists without a line.
    const undeclared = /^\s*include\s/im.test(text ?? '') ? [] : [`user ${this.#issuer}`, `user ${DEFAULT_USER}`];
    const harmless = [...undeclared, ...(text === undefined ? known : declaredIn(text, modules))];
    return loaded.find((name) => !harmless.includes(name));
  }

  /** `undefined` if the issuer cannot read it. A container has other files under the same paths. */
  async #readMainFile({ host, info }: Server): Promise<string | undefined> {
    const path = info['config_file'] ?? '';
    if (!OWN_HOST.test(host) || isContainer(info) || !path.startsWith('/')) return undefined;
    return this.#readFile(path, CONFIG_BYTES).then(
      (bytes) => Buffer.from(bytes).toString(),
      () => undefined,
    );
  }

  /** Only the result of an earlier ACL SAVE shows whether such a server has an aclfile. */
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

/** The official image passes modules as arguments. So if a container has started again, its file no longer has them. */
export function lastingOf(names: readonly string[], info: Facts): readonly string[] {
  return isContainer(info) ? names.filter((name) => !name.startsWith('module ')) : names;
}

/** A line names the path of a module, and the server its name, so only their numbers can be compared. */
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
