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
  /** By route and caller. */
  readonly #dropped = new Map<string, { readonly caller: string; readonly login: string }>();

  constructor(version: number, previous?: OtherCallers) {
    this.version = version;
    this.previousVersion = previous?.version;
    this.#earlier = new Map(Array.from(previous === undefined ? [] : previous.#accepted, (login) => [login, false]));
  }

  get dropped(): string[] {
    return [...new Set(Array.from(this.#dropped.values(), ({ caller }) => caller))];
  }

  note({ caller, route, credential }: OtherCall, status: number): void {
    if (!isRefusal(status) && !isSuccess(status)) return;
    const [login, visit] = [hash('sha256', `${route} ${credential || caller}`, 'base64'), `${route} ${caller}`];
    const hasSurvived = this.#earlier.get(login);
    this.#accepted.delete(login);
    if (isRefusal(status)) {
      if (hasSurvived === false && this.#dropped.size < MOST_LOGINS) this.#dropped.set(visit, { caller, login });
      return;
    }
    const [oldest] = this.#accepted.add(login);
    if (oldest !== undefined && this.#accepted.size > MOST_LOGINS) this.#accepted.delete(oldest);
    if (hasSurvived === false) this.#earlier.set(login, true);
    // Another old credential belongs to another program at that address.
    if (hasSurvived === undefined || this.#dropped.get(visit)?.login === login) this.#dropped.delete(visit);
  }
}
