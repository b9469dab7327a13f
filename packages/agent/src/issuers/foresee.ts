/** What an issuer can say about the next rotation beforehand: where it ends, what stops it, and what it would break. */
import { hasEnded, type IssuerOrder, type IssuerReport } from '@rollcall/core/issuers';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { Course, Issuer } from '@rollcall/platforms/internal/issuers';

interface Situation {
  readonly issuer: Issuer;
  readonly order: IssuerOrder;
  /** The setting. Without it, the hub says whether the secret is new enough to return. */
  readonly alternates?: boolean | undefined;
}

function endsOnOriginal({ issuer, order, alternates = order.returns !== true }: Situation): boolean {
  return issuer.original !== undefined && !alternates;
}

/** A leaked login could change the password of the original one, so a leak first moves to yet another login. */
export function courseOf(situation: Situation): Course {
  const isLeak = situation.order.versions.some(({ goal, isUrgent }) => goal === 'working' && isUrgent);
  return endsOnOriginal(situation) && !isLeak ? { returns: true } : {};
}

export function reportOriginal(situation: Situation): IssuerReport['original'] {
  const { original } = situation.issuer;
  if (original === undefined) return undefined;
  const away = situation.order.versions
    .filter((one) => !hasEnded(one) && one.value !== undefined && !original.isLoginOf(one.value))
    .map(({ version }) => version);
  return { login: original.name, returns: endsOnOriginal(situation), away, restores: true };
}

export async function foresee(
  situation: Situation,
  current: string,
): Promise<Pick<IssuerReport, 'obstacle' | 'warnings'>> {
  const { issuer, order } = situation;
  const obstacle = await issuer.check?.(current, courseOf(situation)).then(() => undefined, describeError);
  const warnings = await issuer
    .warn?.(current, { returns: endsOnOriginal(situation), isLenient: order.isStrict !== true })
    .catch((error: unknown) =>
      obstacle === undefined
        ? [`The issuer could not determine what switching to a new login would break: ${describeError(error)}`]
        : [],
    );
  return { obstacle, warnings };
}
