/** What an issuer must remember across a crash. It is a private file in the state directory. */
import { encodeHex } from '@rollcall/core/bytes';
import type { IssuerRefusal } from '@rollcall/core/internal/issuer-refusals';
import type { IssuerCaller } from '@rollcall/core/issuers';
import type { Random } from '@rollcall/core/ports';
import type { Attempt, OwnRefusal, ServerFiles, UsageCursor } from './issuer.ts';

/** A credential that may exist, and that the hub has not confirmed. */
interface Pending extends Attempt {
  /** The value that it follows. */
  readonly after: string;
  readonly value?: string;
  /** It may already be destroyed, so no later request gets it. */
  readonly isUnwanted?: true;
}

/** A credential that no order wants, and that the issuer has failed to destroy. See `leftovers.ts`. */
export interface Leftover {
  readonly name: string;
  readonly value: string;
  /** Hosts had it, so it may have leaked too. */
  readonly isUrgent: boolean;
  /** Not redacted. */
  cause: string;
  isRefused?: boolean;
  hasLostLogin?: boolean;
}

export interface Journal {
  /** Tells the issuer's own logins from those of callers. */
  readonly mark: string;
  pending?: Pending | undefined;
  leftovers?: readonly Leftover[] | undefined;
  /** By the id of the version. The hub forgets a value before the issuer destroys it. */
  readonly values: Record<string, string>;
  /** A newer version may have the same login, so even a restored hub cannot make the issuer touch these again. */
  destroyed: readonly string[];
  /** The lost versions that the other system has refused. See `lost-versions.ts`. */
  refused?: readonly string[];
  /** The rotation that the issuer has followed from its start. */
  begun?: string | null;
  /** Versions that had already ended when this issuer first saw them. */
  inherited?: readonly string[];
  /** Versions that have been in use, and that this issuer has yet to end. */
  unended?: readonly string[] | undefined;
  readonly cursor: UsageCursor;
  /** By server. */
  ownRefusals?: Record<string, OwnRefusal[]>;
  serverFiles?: ServerFiles;
  session: string;
  /** The codes of the last gaps. */
  gaps: readonly string[];
  /** The rotation since whose start `callers` were seen. */
  rotation: string | null;
  /** `isEarlier`: the use was read with the start of that rotation, and happened before it. */
  callers: readonly (Omit<IssuerCaller, 'isLatest'> & { readonly isEarlier?: true })[];
  refusals?: readonly IssuerRefusal[] | undefined;
  serial: number;
  /** The versions that have lost a caller because the list was full. */
  forgotten: readonly number[];
}

/** For redaction. */
export function listHeldValues({ values, pending, leftovers = [] }: Journal): string[] {
  return [...Object.values(values), ...[pending, ...leftovers].flatMap((one) => one?.value ?? [])];
}

export function newJournal(random: Random): Journal {
  const mark = encodeHex(random(8));
  const session = encodeHex(random(8));
  return {
    mark,
    session,
    values: {},
    destroyed: [],
    cursor: {},
    serverFiles: { contents: {} },
    gaps: [],
    rotation: null,
    callers: [],
    serial: 0,
    forgotten: [],
  };
}
