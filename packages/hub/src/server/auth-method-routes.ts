/** The routes for rules about auth methods. */
import { parseAuthMethod } from '@rollcall/core/auth-methods';
import { routes } from '@rollcall/protocol';
import type { Hub } from '../hub.ts';
import { clearAuthMethodRule, decideAuthMethodRule } from '../rotation/decide-auth-method.ts';
import { listAuthMethodRows } from '../rotation/show-auth-methods.ts';
import type { OperatorRegister } from './register-operator.ts';
import { expectAuthMethodRule } from './revocations.ts';

export function registerAuthMethodRoutes(on: OperatorRegister, hub: Hub): void {
  on(routes.listAuthMethods, async () => listAuthMethodRows(hub));
  on(
    routes.decideAuthMethod,
    async ({ name, body, actor }) => decideAuthMethodRule(hub, parseAuthMethod(name), body, actor),
    { expect: ({ name, body }) => expectAuthMethodRule(hub, name, body) },
  );
  on(routes.clearAuthMethod, async ({ name, body, actor }) =>
    clearAuthMethodRule(hub, parseAuthMethod(name), body, actor),
  );
}
