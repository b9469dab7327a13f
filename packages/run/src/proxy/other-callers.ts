/**
 * The callers of a shared port that do not have our secret. The program may derive their credentials from it, so this
 * notices those that it accepted with the previous version, and refuses with the current one.
 */
import { hash } from 'node:crypto';
import { isRefusal, isSuccess } from './program-answers.ts';

export interface OtherCall {
  /** Its address and user agent. */
  readonly caller: string;
  readonly route: string;
  /** Empty if it has none that the proxy knows of. */
  readonly credential: string;
}

/** Beyond this, the one that was seen longest ago is forgotten. */
const MOST_LOGINS = 10_000;

/** One for each version that the program has had. A login is a credential on a route, and is kept only as a digest. */
export class OtherCallers {
  readonly version: number;
  readonly previousVersion: number | undefined;
  readonly #accepted = new Set<string>();
  /** The logins of the previous version, and whether this one has accepted them too. */
  readonly #earlier: Map<string, boolean>;
  readonly #earlierCredentials: ReadonlySet<string>;
  /** For each caller, the login that was refused last. */
  readonly #dropped = new Map<string, string>();

  constructor(version: number, previous?: OtherCallers) {
    const logins = previous === undefined ? [] : [...previous.#accepted];
    this.version = version;
    this.previousVersion = previous?.version;
    this.#earlier = new Map(logins.map((login) => [login, false]));
    this.#earlierCredentials = new Set(logins.flatMap((login) => login.split(' ', 1)));
  }

  get dropped(): string[] {
    return [...this.#dropped.keys()];
  }

  note({ caller, route, credential }: OtherCall, status: number): void {
    if (!isRefusal(status) && !isSuccess(status)) return;
    const digest = hash('sha256', credential || caller, 'base64');
    const login = `${digest} ${hash('sha256', route, 'base64')}`;
    const isUntried = this.#earlier.get(login) === false;
    this.#accepted.delete(login);
    if (isRefusal(status)) {
      if (isUntried && this.#dropped.size < MOST_LOGINS) this.#dropped.set(caller, login);
      return;
    }
    const [oldest] = this.#accepted.add(login);
    if (oldest !== undefined && this.#accepted.size > MOST_LOGINS) this.#accepted.delete(oldest);
    if (isUntried) this.#earlier.set(login, true);
    // Another old credential belongs to another program at that address, or the route is public.
    const isNew = credential !== '' && !this.#earlierCredentials.has(digest);
    if (isNew || this.#dropped.get(caller) === login) this.#dropped.delete(caller);
  }
}
