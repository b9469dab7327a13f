/** The routes that may wait for an issuer, or start a rotation for it. */

import { routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import type { Using } from '../../hub.ts';
import { chooseIssuer } from './choose-issuer.ts';
import { enableWithDetour } from './enable-with-detour.ts';

export function registerLoginRoutes(on: OperatorRegister, hub: Using<'evidence' | 'replicas' | 'wakeups'>): void {
  on(routes.enableVersion, ({ name, body, actor }) => enableWithDetour(hub, name, body, actor));
  on(routes.setIssuer, ({ name, body, actor }) => chooseIssuer(hub, name, body, actor));
}
