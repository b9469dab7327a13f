/** Reads what the dashboard listener needs from the hub's configuration and its files. */
import { createSecureContext } from 'node:tls';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Log } from '@rollcall/core/ports';
import type { DashboardConfig } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import type { OidcSignIn } from '../access/sign-in/oidc-routes.ts';
import { readPrivateText, readPublicText } from '../adapters/files.ts';
import { readPageFiles } from '../adapters/page-files.ts';
import { type ServerTls, setCertificate } from '../http/server-options.ts';
import type { DashboardParts } from './dashboard-listener.ts';

export async function loadDashboard(config: DashboardConfig, log: Log): Promise<DashboardParts> {
  const files = readPageFiles();
  if (files.size === 0) log.warn('the files of the dashboard are missing; run `npm run build` and restart the hub');
  const { dashboardUrl: origin, dashboardTrustedProxies: trustedProxies } = config;
  return { files, origin, trustedProxies, tls: readTls(config), oidc: await loadOidc(config) };
}

/** Keeps the current certificate if the files are unusable, for example in the middle of a renewal. */
export function reloadDashboardTls(app: FastifyInstance, config: DashboardConfig, log: Log): void {
  try {
    const tls = readTls(config);
    if (tls !== undefined) setCertificate(app, tls);
  } catch (error) {
    const code = isRollcallError(error) ? error.code : 'internal';
    log.error('the hub cannot reload the certificate of the dashboard and keeps the current one; check the files', {
      code,
    });
  }
}

function readTls({ dashboardCertFile, dashboardKeyFile }: DashboardConfig): ServerTls | undefined {
  if (dashboardCertFile === undefined || dashboardKeyFile === undefined) return undefined;
  const certificate = readPublicText(dashboardCertFile);
  const key = readPrivateText(dashboardKeyFile);
  try {
    createSecureContext({ cert: certificate, key });
  } catch {
    const problems = ['dashboard_cert_file, dashboard_key_file: must be a certificate and its unencrypted key in PEM'];
    throw new RollcallError('config_invalid', { problems });
  }
  return { certificate, key };
}

async function loadOidc(config: DashboardConfig): Promise<OidcSignIn | undefined> {
  const { oidcIssuer: issuer, oidcClientId: clientId, oidcClientSecretFile, oidcRoles: roles = [] } = config;
  if (issuer === undefined || clientId === undefined || oidcClientSecretFile === undefined) return undefined;
  const { oidcNameClaim: nameClaim = 'email', oidcRoleClaim: roleClaim = 'groups' } = config;
  const { createOidcProvider } = await import('../adapters/oidc-provider.ts');
  const provider = createOidcProvider({
    issuer,
    clientId,
    clientSecret: readPrivateText(oidcClientSecretFile),
    scopes: config.oidcScopes ?? 'email profile',
    claims: [nameClaim, roleClaim],
  });
  return { provider, policy: { nameClaim, roleClaim, roles } };
}
