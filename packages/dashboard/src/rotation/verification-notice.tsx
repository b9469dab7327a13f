import type { RotationStatus } from '@rollcall/protocol';
import { Notice } from '../ui/notice.tsx';
import { Prose } from '../ui/prose.tsx';

/** Says whether a finished rotation is verified, and why not. */
export function VerificationNotice({ status: { verification } }: { readonly status: RotationStatus }) {
  if (verification === undefined) return null;
  if (verification.verified) return <Notice tone="good" title="This rotation is verified" />;
  return (
    <Notice tone="warn" title="This rotation is not verified">
      {verification.reasons.map(({ text, nextStep = '' }) => (
        <p key={text}>
          <Prose text={`${text} ${nextStep}`} />
        </p>
      ))}
    </Notice>
  );
}
