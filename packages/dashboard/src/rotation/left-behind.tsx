import { describeInnerToken, innerTokenFix } from '@rollcall/core/internal/inner-token';
import { nameOf } from '@rollcall/core/wording';
import type { RotationStatus } from '@rollcall/protocol';
import { listed } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose } from '../ui/prose.tsx';

/** The hosts and services that a rotation has not reached. */
export function LeftBehind({ status }: { readonly status: RotationStatus }) {
  const lists = [
    ['bad', 'Missed the deadline', status.cutOff],
    ...(status.unconfirmed ?? []).map(
      ({ version, hosts }) =>
        ['bad', `These hosts have not confirmed that they reject version ${version}`, hosts] as const,
    ),
    ['warn', 'These will be locked out at the deadline unless they switch', status.wouldCutOff],
    ['neutral', 'Excluded from this rotation', status.rotation.excluded],
    ['neutral', 'Silent for a long time; these update when they are back online', status.asleep ?? []],
  ] as const;
  return (
    <>
      {lists
        .filter(([, , names]) => names.length > 0)
        .map(([tone, title, names]) => (
          <Notice key={title} tone={tone} title={title}>
            {listed(names.map(nameOf))}
          </Notice>
        ))}
      {status.innerTokens?.map(({ version, services, isRetired }) => (
        <Notice key={version} tone={isRetired ? 'warn' : 'neutral'} title={`Version ${version} is an inner token`}>
          <Prose
            text={`${describeInnerToken(status.rotation.secret, version, listed(services), isRetired)} ${innerTokenFix}`}
          />
        </Notice>
      ))}
    </>
  );
}
