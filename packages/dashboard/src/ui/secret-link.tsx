import type { JSX } from 'preact';
import { links } from '../app/address.ts';

export function SecretLink({ name }: { readonly name: string }): JSX.Element {
  return <a href={links.secret(name)}>{name}</a>;
}
