/** Converts between a policy and the texts in its form. */
import { sessionPolicyFields } from '@rollcall/core/internal/session-changes';
import type { PolicyBody, SecretPolicy } from '@rollcall/protocol/internal/policy';

export type FormField = (typeof sessionPolicyFields)[number];

export function textOf(policy: SecretPolicy, field: FormField): string {
  return [policy[field] ?? []].flat().join('; ');
}

/** Has only the edited fields, so that it keeps what someone else has changed meanwhile. */
export function changesOf(policy: SecretPolicy, read: (field: FormField) => string): PolicyBody {
  const set: SecretPolicy = {};
  const unset: FormField[] = [];
  for (const field of sessionPolicyFields) {
    const text = read(field);
    if (text === textOf(policy, field)) continue;
    if (text === '') unset.push(field);
    else if (field === 'allowedHours') set[field] = text.split(';').flatMap((range) => range.trim() || []);
    else set[field] = text;
  }
  return { set, unset };
}
