import type { ComponentChildren } from 'preact';
import type { HubClient } from '../api/hub-client.ts';
import type { Input, Name } from '../api/routes.ts';

/** A change that an operator can make. Its dialog shows the effects before anything is sent. */
export interface Action<N extends Name = Name> {
  /** On the button that opens the dialog, and on the one that confirms. */
  readonly label: string;
  readonly question: string;
  /** What will happen, and to whom. */
  readonly effects: ComponentChildren;
  /** It can lock out a host or caller, or let in an attacker. */
  readonly isDangerous?: boolean;
  readonly field?: Field;
  /** Further controls, which `input` reads by their names. */
  readonly controls?: ComponentChildren;
  /** The dialog only informs, and `effects` says why. */
  readonly isUnavailable?: boolean;
  /** Asked just before sending, for facts in the dialog that the hub does not check itself. */
  readonly isOutdated?: (hub: HubClient) => Promise<boolean>;
  readonly route: N;
  /** Receives the value of the field. */
  readonly input: (value: string, read: (control: string) => string) => Input<N>;
  readonly result: string;
}

export interface Field {
  readonly label: string;
  /** The labels by value. Without them, the operator types the value. */
  readonly options?: Readonly<Record<string, string>>;
  /** Says what is wrong with a value. */
  readonly problemWith?: (value: string) => string | undefined;
}

export const reasonField: Field = {
  label: 'Reason, for the audit log',
  problemWith: (reason) => (reason === '' ? 'Enter a reason.' : undefined),
};
