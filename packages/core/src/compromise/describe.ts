/**
 * Turns each item of a compromised host's checklist into a state, a description and a next step, which
 * `rollcall host compromised` shows to the operator. An item is something to revoke, rotate or decide because an
 * intruder controlled the host.
 */
import { type ErrorCode, errorTable } from '../errors.ts';
import { encodeTime } from '../time.ts';
import { formatSpan } from '../wording/age.ts';
import { countOf } from '../wording/phrases.ts';
import { type Compromise, type Facts, type Item, idOf, type SecretItem } from './compromise.ts';
import { explainLostCertificates, REPLACE_ROOT } from './describe-revocations.ts';
import { decideSecretStep } from './next-step.ts';

export interface ItemWords {
  /**
   * `open`: an operator must act. `waiting`: other items must be closed first. `running`: it finishes without an
   * operator. `done`: it is closed.
   */
  readonly state: 'open' | 'waiting' | 'running' | 'done';
  readonly text: string;
  /** The suggested next step. */
  readonly next?: string;
}

/** Returns the item's state, its description and, where there is one, the next step. */
export function describeItem(compromise: Compromise, item: Item, facts: Facts): ItemWords {
  const { name, outcome } = item;
  if (outcome !== undefined) {
    const hasExpired = item.kind === 'root' && outcome.atMs >= item.untilMs;
    if (hasExpired) return { state: 'done', text: 'The lost certificates have expired.' };
    if (item.kind === 'report' && outcome.how === 'seen') return { state: 'done', text: 'Resumed.' };
    const how = {
      seen: item.kind === 'certificates' ? 'Expired' : 'Replaced',
      declared: `Marked as done by ${outcome.by}`,
      trusted: `Trusted by ${outcome.by}`,
      evicted: 'Evicted',
    };
    return { state: 'done', text: `${how[outcome.how]}.` };
  }
  const command = (flags: string): string => `\`rollcall host compromised ${compromise.host} ${flags}\``;
  const done = command(`--done ${idOf(item)}`);
  switch (item.kind) {
    case 'report':
      return item.cause === 'lost'
        ? open(
            `The checklist for the compromised host ${name} was lost when the hub was restored, so the host's secrets may still be valid.`,
            `Run \`rollcall host compromised ${name}\` again. If you have replaced those secrets since the restore, run ${done}`,
          )
        : open(
            `The hub has locked out ${name}, which joined after the restore with a revoked pool token or JWT rule.`,
            `If the machine is yours, run \`rollcall host resume ${name}\`, or ${done} if it is gone. Otherwise run \`rollcall host compromised ${name}\``,
          );
    case 'pool-token':
      return open(
        `No new machine can join ${name} with its old pool token.`,
        `Create a new pool token, and give it to your autoscaler: \`rollcall pool token ${name} --token-out NEW_FILE\``,
      );
    case 'platform':
      return open(
        `${name} has a platform identity, which the intruder may use to obtain JWTs for other host names.`,
        `Delete the machine at the platform, and revoke its sessions there. Then run ${done}`,
      );
    case 'host':
      return open(
        `${name} joined in the same way as ${compromise.host}, and may be the intruder.`,
        `Run ${command(`--trust ${name}`)} or ${command(`--evict ${name}`)}`,
      );
    case 'pins':
      return open(
        `The intruder has the master key, and may own the host key that is pinned by trust on first use for ${facts.firstUseHosts.join(', ')}.`,
        'Run `rollcall pin accept-first-use off`. Compare the fingerprint of each pinned key with the one on its host, then run `rollcall pin confirm HOST --fingerprint FINGERPRINT`. Report each host whose fingerprint differs as compromised.',
      );
    case 'issuer-login':
      return open(
        `The intruder can use the login of the issuer on ${item.host} to create credentials like ${name}.`,
        `Replace that login, and delete credentials that you do not recognize. Then run ${done}`,
      );
    case 'issuer':
      return open(
        `${name} needs a new issuer to replace the one on ${item.host}.`,
        `Add the issuer to \`issuers\` in another agent's configuration, and run \`rollcall secret issuer ${name} HOST\``,
      );
    case 'store-login':
      return open(
        `The login of ${item.host} can read and change ${item.secret} in ${item.uri}.`,
        `Revoke that login in the store. Then run ${done}`,
      );
    case 'store':
      return open(
        `Without ${item.host}, no agent writes ${item.secret} to ${item.uri}.`,
        `Add the store to \`token_files\` of another agent, or run \`rollcall secret retire-dependent ${item.secret} ${name} --reason leak\``,
      );
    case 'certificates':
      return {
        state: 'running',
        text: `Programs that do not check the revocation list accept the certificates of ${name} (${item.uses.join(', ')}) until ${toSeconds(item.untilMs)}.`,
        next: 'See which hosts do not have the list yet: `rollcall identity revocations`',
      };
    case 'root':
      return open(explainLostCertificates(compromise.host, toSeconds(item.untilMs)), REPLACE_ROOT);
    case 'secret':
      return describeSecret(compromise, item, facts);
  }
}

/** Describes the open item of a leaked secret, according to the step that `decideSecretStep` chooses for it. */
function describeSecret(compromise: Compromise, item: SecretItem, facts: Facts): ItemWords {
  const { name, refusal } = item;
  const step = decideSecretStep(compromise, item, facts);
  const hasNoDeadline = facts.secrets.get(name)?.hasNoDeadline === true;
  const deadline = hasNoDeadline ? '' : ` --deadline ${Math.ceil(compromise.windowMs / 60_000)}m`;
  const start = (flags = ''): string => `\`rollcall rotation start ${name} --reason leak${deadline}${flags}\``;
  const another = 'isLast' in step && !step.isLast ? ' The hub then starts another rotation because of the leak.' : '';
  switch (step.kind) {
    case 'wait': {
      const others = step.items.filter(({ kind }) => kind !== 'host').map(idOf);
      const hosts = step.items.length - others.length;
      const awaited = [...(hosts === 0 ? [] : [`your decision on ${countOf(hosts, 'host')}`]), ...others];
      return {
        state: 'waiting',
        text: `The intruder may have a version that still works. Its rotation waits for ${awaited.join(', ')}.`,
      };
    }
    case 'unconfirmed':
      return {
        state: 'running',
        text: 'The leaked version is disabled, but not every host has confirmed that.',
        next: `See which hosts: \`rollcall rotation status ${name}\``,
      };
    case 'paused':
      return open(
        'The intruder may have a version that still works, and its rotation is paused.',
        `Run \`rollcall rotation resume ${name}\``,
      );
    case 'fixed':
      return open(
        'The intruder may have this fixed value, which Rollcall never rotates.',
        `Move its programs to a new secret as their documentation describes, or accept the risk. Then run \`rollcall host compromised ${compromise.host} --done ${idOf(item)}\``,
      );
    case 'likely_key':
      return open(
        'The intruder may have this secret. It looks like a key, so a rotation could make data unreadable.',
        `Declare its use as encrypts, signs, sent or fixed, so that the hub can continue: \`rollcall secret declare ${name} --use USE\``,
      );
    case 'vendor':
      return open(
        'The intruder may have this key, which works until you revoke it at its vendor.',
        `Get a new key from the vendor, run ${start(' --value-file FILE --expires DATE')}, and then revoke the old key`,
      );
    case 'canceled':
      return open('The rotation ended without a new version.', `Run ${start()}`);
    case 'rotating': {
      const until = step.deadlineMs === null ? '' : ` by ${toSeconds(step.deadlineMs)}`;
      const next =
        name === 'master'
          ? 'Once all hosts have switched, run `rollcall rotation retire master --now`'
          : `Check that every caller has switched, and whether you can disable the old version sooner: \`rollcall rotation status ${name}\``;
      return { state: 'running', text: `A rotation disables the old version${until}.${another}`, next };
    }
    default: {
      if (refusal === 'issuer_value_missing')
        return open('Only you can create the new version.', `Then run ${start(' --value-file FILE')}`);
      if (refusal !== undefined)
        return open(
          `The rotation cannot start: ${errorTable[refusal as ErrorCode]?.text ?? refusal}`,
          `The hub keeps trying. For details, run ${start()}`,
        );
      if (hasNoDeadline)
        return { state: 'running', text: 'A new rotation re-encrypts the data, and then disables the old version.' };
      const which = step.kind === 'start' ? 'A new rotation' : 'The running rotation';
      return { state: 'running', text: `${which} disables the old version within ${formatSpan(step.inMs)}.${another}` };
    }
  }
}

/** Returns the description of an item on which an operator must act. */
function open(text: string, next: string): ItemWords {
  return { state: 'open', text, next };
}

/** Formats a timestamp without its milliseconds. */
function toSeconds(ms: number): string {
  return encodeTime(ms).replace(/\.\d+Z$/, 'Z');
}
