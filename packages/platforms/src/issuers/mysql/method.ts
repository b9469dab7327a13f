/** How two passwords work at once: with users that take turns, or with one user that has both. */
import type { Login } from '@rollcall/core/internal/credentials';
import type { Attempt, Course, Ending, ListedCredential } from '../../issuer.ts';
import type { Session } from './sql.ts';

/** Each session is at the primary. */
export interface Method {
  nextUser(before: Login, course: Course): string;
  check(session: Session, before: Login, course: Course): Promise<void>;
  warn(session: Session, before: Login, course: Course): Promise<string[]>;
  list(session: Session, known: readonly Login[]): Promise<ListedCredential[]>;
  create(session: Session, before: Login, next: Login, attempt: Attempt): Promise<void>;
  enable(session: Session, login: Login): Promise<void>;
  /** `keep` has the logins with the same user that must keep working. */
  end(login: Login, keep: readonly Login[], ending: Omit<Ending, 'keep'>): Promise<void>;
}
