/** What `rollcall service` needs to fit a service into a proxy's own configuration. */
export { hidingFiles, importOf } from '../proxies/caddy.ts';
export { fitCaddy } from '../proxies/sites/fit-caddy.ts';
export { fitHaproxy } from '../proxies/sites/fit-haproxy.ts';
export { fitNginx } from '../proxies/sites/fit-nginx.ts';
export { readCaddy } from '../proxies/sites/read-caddy.ts';
export { readHaproxy } from '../proxies/sites/read-haproxy.ts';
export { readNginx } from '../proxies/sites/read-nginx.ts';
export {
  type Directive,
  type Edit,
  type Finding,
  type FitSite,
  type ReadFiles,
  rootOf,
  type SiteFit,
} from '../proxies/sites/site.ts';
