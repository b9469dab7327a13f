import { describeUsageGap, nameOf } from '@rollcall/core/wording';
import type { RotationStatus } from '@rollcall/protocol';
import { Age } from '../ui/age.tsx';
import { Card, Empty } from '../ui/card.tsx';
import { counted } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { Caller, keyOfCaller, type Source } from './caller.tsx';
import { kindOf, oldOf } from './describe-rotation.ts';

type Use = Source & { readonly at: string; readonly rule?: string };

export function OldVersionUsers({ status }: { readonly status: RotationStatus }) {
  const { rotation, oldUses, callersBehind } = status;
  const old = oldOf(rotation);
  // Only for a shared token does the hub know which version each caller sent last.
  const isToken = kindOf(rotation) === 'token';
  const listed = isToken ? callersBehind : oldUses.sources;
  const showsRule = rotation.phase === 'observe' || rotation.phase === 'reverting';
  const gap = describeUsageGap(status);
  const total = <span class="muted">{counted(oldUses.count, 'request')} since the rotation started</span>;
  return (
    <Card title={isToken ? `Who still uses ${old}` : `Who has used ${old}`} aside={total}>
      {gap !== null && (
        <ul class="notices">
          <li>
            <Notice tone="warn" title={gap}>
              Callers may still use {old} at verifiers that are offline or do not report usage.
            </Notice>
          </li>
        </ul>
      )}
      {listed.length === 0 ? (
        <Empty title="No known caller" text="A job that runs rarely appears here only after it has run." />
      ) : (
        <Uses label={`Callers with ${old}`} uses={listed} showsRule={isToken && showsRule} />
      )}
      {isToken && oldUses.sources.length > 0 && (
        <details class="card-details">
          <summary>Everyone who has used {old} during this rotation</summary>
          <Uses label="All callers" uses={oldUses.sources} />
        </details>
      )}
    </Card>
  );
}

interface UsesProps {
  readonly label: string;
  readonly uses: readonly Use[];
  /** Adds the name of the rule by which each caller holds the rotation. `rotation status` and the manual explain it. */
  readonly showsRule?: boolean;
}

function Uses({ label, uses, showsRule }: UsesProps) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the list.
    <section class="card-scroller" aria-label={label} tabIndex={0}>
      <Table
        label={label}
        rows={uses}
        keyOf={keyOfCaller}
        columns={{
          Caller: (use) => <Caller caller={use} />,
          From: ({ address }) => <Untrusted text={address} />,
          Calls: ({ verifier = 'the hub' }) => <Untrusted text={nameOf(verifier)} />,
          'Last use': ({ at }) => <Age time={at} />,
          ...(showsRule && { Rule: ({ rule = '' }: Use) => <Untrusted text={rule} /> }),
        }}
      />
    </section>
  );
}
