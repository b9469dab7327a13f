/** What a folder in `issuers` declares. Every command loads these declarations, so they import their drivers on demand. */
import type { LoginTarget } from '@rollcall/core/internal/login-test';
import type { Fields } from '@rollcall/core/issuers';
import type { Clock, Random } from '@rollcall/core/ports';
import type { Run } from './command.ts';
import type { Issuer } from './issuer.ts';
import type { Preparation, SetupRequest } from './issuer-setup.ts';
import type { LogFollower, LogOptions } from './log-follower.ts';
import type { OwnRefusals } from './own-refusals.ts';
import type { Environment } from './proxy-choice.ts';
import type { ItemOf, ItemTable, SettingProblem } from './settings.ts';

/** A provider's capabilities are the optional members of the `Issuer` that it opens. */
export interface IssuerProvider<Table extends ItemTable = ItemTable> {
  readonly settings: Table;
  /** The name of the row in `settings` that chooses this provider. */
  readonly chosenBy: string;
  readonly format?: CredentialFormat;
  problemsOf?(settings: ItemOf<Table>): readonly SettingProblem[];
  /** Why two issuers of this provider cannot both run. */
  conflictOf?(settings: ItemOf<Table>, other: ItemOf<Table>): SettingProblem | undefined;
  /** The lines of a script for the system's own client, which gives the issuer its user and rights. It has no password. */
  setupOf?(settings: ItemOf<Table>): Promise<readonly string[]>;
  /** Logs in as an administrator, and works out the settings and statements for an issuer. Changes nothing. */
  prepare?(request: SetupRequest<ItemOf<Table>>, context: IssuerContext): Promise<Preparation>;
  /** One login from a host, for a target whose `system` is `chosenBy`. Runs in a child process, and throws the server's reason. */
  tryLogin?(target: LoginTarget, timeoutMs: number, clock: Clock): Promise<void>;
  open(settings: ItemOf<Table>, context: IssuerContext): Promise<Issuer>;
}

export interface IssuerContext {
  readonly secret: string;
  /** Random and lasting, to tell the issuer's own logins from those of callers. */
  readonly mark: string;
  /** Missing without a state directory. */
  readonly ownRefusals?: OwnRefusals | undefined;
  readonly serverFiles?: ServerFiles | undefined;
  /** For one step. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly random: Random;
  readonly environment: Environment;
  readonly run: Run;
  readonly readFile: (path: string, maxBytes?: number) => Promise<Uint8Array>;
  readonly followLog: (options: LogOptions) => LogFollower;
}

/** What an issuer has learned about the files of its servers. It updates this in place, and the agent stores it. */
export interface ServerFiles {
  /** By server. `all` stands for whatever the issuer finds there next. Absent in a journal of 0.4. */
  contents?: Record<string, readonly string[] | 'all'>;
}

/** The files and variables in which a database's clients expect a login. */
export interface CredentialFormat<Login extends Fields = Fields> {
  /** `undefined` for a credential of another system. */
  read(value: string): Login | undefined;
  /** Further files of a token directory. `accepted` starts with the login to send. */
  readonly fileNames: readonly string[];
  filesOf(login: Login, accepted: readonly Login[]): Readonly<Record<string, string>>;
  /** For a system whose URLs are stored as plain fields. Any other URL keeps its text. */
  urlOf?(login: Login): string;
  /** Where `rollcall run` puts the URL by default. */
  readonly urlVariable: string;
  /** The variables that the system's own clients read. */
  variablesOf(login: Login): Readonly<Record<string, string>>;
}
