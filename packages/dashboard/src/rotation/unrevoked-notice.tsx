import { describeUnrevoked } from '@rollcall/core/internal/old-values';
import type { RotationStatus } from '@rollcall/protocol';
import { Notice } from '../ui/notice.tsx';
import { Prose } from '../ui/prose.tsx';

/** Reminds the operator of each old value of the secret that they must still revoke. */
export function UnrevokedNotice({ status: { rotation, oldValues } }: { readonly status: RotationStatus }) {
  const reminders = describeUnrevoked(rotation.secret, oldValues);
  if (reminders.length === 0) return null;
  return (
    <Notice tone="warn" title="An old version is not revoked yet">
      {reminders.map(({ version, text }) => (
        <p key={version}>
          <Prose text={text} />
        </p>
      ))}
    </Notice>
  );
}
