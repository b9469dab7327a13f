/** Schemas and types of the messages between hub, agent and operator. */
export * from './agent-listener.ts';
export * from './agent-metrics.ts';
export * from './agent-status.ts';
export * from './audit.ts';
export * from './audit-archive.ts';
export * from './auth-methods.ts';
export * from './authority.ts';
export * from './certificates.ts';
export * from './config/agent-config.ts';
export * from './config/compare-config.ts';
export * from './config/config-example.ts';
export * from './config/config-file.ts';
export type { DashboardConfig } from './config/dashboard-config.ts';
export * from './config/hub-config.ts';
export type { IssuerConfig } from './config/issuer-config.ts';
export * from './config/jwt-config.ts';
export type { ConfigSource } from './config/plain-yaml.ts';
export type { TokenFileReload } from './config/reload-config.ts';
export type { ServiceConfig } from './config/service-config.ts';
export type { SocketConfig, WorkloadSocketConfig } from './config/socket-config.ts';
export * from './config/token-file-config.ts';
export type { WebhookConfig } from './config/webhook-config.ts';
export * from './connection-limit.ts';
export * from './doctor.ts';
export * from './heartbeat.ts';
export * from './hops.ts';
export * from './host-routes.ts';
export * from './hosts.ts';
export * from './hub-keys.ts';
export type { IdentitiesAnswer, IdentityBody, IdentityRow } from './identities.ts';
export type { IssuerRow, SetIssuerBody } from './issuer-messages.ts';
export * from './join.ts';
export * from './jwt-rule.ts';
export * from './leases.ts';
export * from './legacy/index.ts';
export * from './listen-address.ts';
export * from './metrics.ts';
export * from './network.ts';
export * from './openapi.ts';
export * from './operators.ts';
export * from './overview.ts';
export * from './owners.ts';
export * from './pins.ts';
export * from './plan.ts';
export * from './pools.ts';
export * from './problem.ts';
export { configureCaddy } from './proxies/caddy.ts';
export { configureHaproxy } from './proxies/haproxy.ts';
export { configureNginx } from './proxies/nginx.ts';
export {
  GENERATED,
  generatedText,
  innerValue,
  isAuthorization,
  type ProxiedService,
  type ProxyConfiguration,
} from './proxies/proxy.ts';
export * from './proxy-choice.ts';
export * from './recovery.ts';
export * from './rehearsals.ts';
export * from './releases.ts';
export * from './rotations.ts';
export * from './route.ts';
export * from './routes.ts';
export * from './secrets.ts';
export { isOpenToSessions } from './sign-in.ts';
export * from './stores.ts';
export {
  GRANTED_NAMES_MAX,
  isAudience,
  type JwtAnswer,
  type JwtBody,
  type NamesAnswer,
  type NamesBody,
  type RevocationsAnswer,
} from './svids.ts';
export * as textKinds from './text-kinds.ts';
export * from './time.ts';
export { findUnsafeDirectory, type PathInspector, type UnsafeDirectory } from './unsafe-directory.ts';
export { version } from './version.ts';
export * from './wakeups.ts';
