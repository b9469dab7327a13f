/**
 * Typical nginx, HAProxy and Caddy configurations from before Rollcall is installed, each with requests that exercise
 * it. `unchanged-sites.test.ts` sends the requests before and after the edits of `rollcall service add`, and expects
 * the same results.
 *
 * The test replaces the placeholders in angle brackets: `<NAME>` and `<PORT>` with the site's name and port, `<DIR>`
 * with a temporary directory, `<PEM>` with a file that contains a certificate and its key, and `<APP>`, `<TLS>`,
 * `<GRPC>`, `<UWSGI>` and `<FASTCGI>` with the addresses of backends that echo the request.
 */
import type { ProxyName } from '../harness/proxies.ts';

export interface SiteRequest {
  readonly path: string;
  /** The expected status if the request carries a valid token. The default is 200. */
  readonly status?: number;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The index in `urls` of the service whose token the request needs, or `null` for no token. The default is 0. */
  readonly service?: number | null;
}

export interface OrdinarySite {
  readonly name: string;
  readonly config: string;
  readonly requests: readonly SiteRequest[];
  /** The `--url` of each service. By default there is one service, at the path of the first request. */
  readonly urls?: readonly string[];
  /** The paths that can be requested without a token. */
  readonly exemptPaths?: readonly string[];
}

const get = (path: string, more: Partial<SiteRequest> = {}): SiteRequest => ({ path, ...more });
/** Describes a request that needs no token. */
const open = (path: string, more: Partial<SiteRequest> = {}): SiteRequest => ({ path, service: null, ...more });
const BASIC = { authorization: `Basic ${btoa('ops:secret')}` };
const SESSION = { cookie: 'session=1' };
const post = { method: 'POST', body: 'a=1' };

const plain = {
  name: 'headers',
  requests: [
    get('/a%2Fb/../c?x=%26', { headers: { 'x-forwarded-for': '192.0.2.9', 'x-user': 'admin' } }),
    get('/', { ...post, headers: { expect: '100-continue', authorization: 'Bearer of-a-user' } }),
  ],
};
const basic = { name: 'basic', requests: [get('/', { headers: BASIC }), get('/', { status: 401 })] };
const login = { name: 'login', requests: [get('/', { ...post, headers: SESSION }), get('/', { status: 403 })] };
const rewrites = { name: 'rewrites', requests: [get('/v1/nodes?a=1'), get('/v1/a%20b')] };
const cors = { name: 'cors', requests: [get('/'), open('/', { method: 'OPTIONS', status: 204 })] };
const hosts = {
  name: 'hosts',
  urls: ['http://api.test:<PORT>/'],
  requests: [
    ...['api.test:<PORT>', 'api.test', 'API.test:443'].map((host) => get('/', { headers: { host } })),
    open('/', { headers: { host: 'www.test:<PORT>', 'x-node-token': 'for-another-site' } }),
  ],
};
const twoSecrets = {
  name: 'two-secrets',
  urls: ['http://127.0.0.1:<PORT>/api/', 'http://127.0.0.1:<PORT>/admin/'],
  requests: [get('/api/x'), get('/admin/x', { service: 1 }), open('/', { headers: BASIC })],
};
const privateCa = { name: 'private-ca', urls: ['https://localhost:<PORT>/'], requests: [get('/')] };
/** Paths that resemble the exempt path `/up.txt`, but must still require a token. */
const LOOKALIKES = [
  '/up.txt/',
  '/up.txt/../x',
  '/x/../up.txt',
  '/./up.txt',
  '//up.txt',
  '/%75p.txt',
  '/up.txt%3F',
  '/up.txt%0A',
];
const exempt = {
  name: 'exempt',
  exemptPaths: ['/up.txt', '/ready'],
  requests: [
    ...['/', '/UP.txt', '/upxtxt', '/up.txt;x', '/x?/up.txt', ...LOOKALIKES].map((path) => get(path)),
    ...['/up.txt', '/ready?full=1'].map((path) => open(path)),
  ],
};

const block = (head: string, ...lines: string[]): string => [`${head} {`, ...lines, '}'].join('\n');
const server = (...lines: string[]): string => block('server', 'listen 127.0.0.1:<PORT>;', ...lines);
const PASS = 'proxy_pass http://<APP>;';
const at = (path: string, ...lines: string[]): string => block(`location ${path}`, ...lines);
const USERS = 'auth_basic site; auth_basic_user_file <DIR>/users;';

const nginx: readonly OrdinarySite[] = [
  {
    ...plain,
    config: server('proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-User "";', at('/', PASS)),
  },
  { ...basic, config: server(USERS, at('/', 'proxy_set_header X-User $remote_user;', PASS)) },
  {
    ...login,
    config: server(
      'auth_request /login; auth_request_set $user $upstream_http_x_user; proxy_set_header X-User $user;',
      at('= /login', 'internal; proxy_pass_request_body off; proxy_set_header Content-Length "";', PASS),
      at('/', 'limit_except GET { allow 127.0.0.1; }', PASS),
    ),
  },
  {
    name: 'satisfy-any',
    config: server(`satisfy any; deny all; ${USERS}`, at('/', PASS, at('/office/', 'allow 127.0.0.1;', PASS))),
    requests: [...basic.requests, get('/office/')],
  },
  { ...rewrites, config: server('rewrite ^/old/(.*) /v1/$1;', at('/v1/', 'rewrite ^/v1(/.*) $1?v=1 break;', PASS)) },
  {
    name: 'captures',
    config: server(at('~ ^/users/(\\d+)$', 'proxy_set_header X-Id $1; proxy_pass http://<APP>/u/$1;')),
    requests: [get('/users/7')],
  },
  {
    ...cors,
    config: server(
      'add_header Access-Control-Allow-Origin * always;',
      at('/', "if ($request_method = 'OPTIONS') { return 204; }", PASS),
    ),
  },
  { ...hosts, config: ['www', 'api'].map((name) => server(`server_name ${name}.test;`, at('/', PASS))).join('\n') },
  { ...twoSecrets, config: server(at('/', PASS), at('/api/', PASS), at('/admin/', 'access_log off;', PASS)) },
  {
    ...privateCa,
    config: block(
      'server',
      'listen 127.0.0.1:<PORT> ssl; ssl_certificate <PEM>; ssl_certificate_key <PEM>;',
      'proxy_ssl_verify on; proxy_ssl_trusted_certificate <PEM>; proxy_ssl_name localhost;',
      at('/', 'proxy_pass https://<TLS>;'),
    ),
  },
  {
    name: 'named-uwsgi',
    config: server(
      'uwsgi_param PATH_INFO $uri;',
      at('/', 'try_files /none @app;'),
      at('/docs/', 'try_files /none @app;'),
      at('@app', 'uwsgi_pass <UWSGI>;'),
    ),
    requests: [get('/x'), open('/docs/')],
  },
  {
    name: 'fastcgi',
    config: server(
      'fastcgi_param SCRIPT_NAME $uri;',
      at('/', 'try_files /none /index.php?$args;'),
      at('~ \\.php$', 'fastcgi_pass <FASTCGI>;'),
    ),
    requests: [get('/x'), get('/other.php')],
  },
  {
    name: 'grpc',
    config: server('grpc_set_header X-Site a;', at('/', 'grpc_pass <GRPC>;')),
    requests: [get('/a.B/C')],
  },
  {
    name: 'error-page',
    config: server(
      'proxy_intercept_errors on; error_page 404 = /gone;',
      at('/', 'limit_except GET { allow 127.0.0.1; deny all; }', PASS),
      at('= /gone', 'internal;', PASS),
    ),
    requests: [get('/missing'), get('/', post)],
  },
  { ...exempt, config: server(at('/', PASS)) },
];

const front = (...lines: string[]): string => ['frontend <NAME>', 'bind 127.0.0.1:<PORT>', ...lines, ''].join('\n');
const back = (name: string, ...lines: string[]): string =>
  [`backend <NAME>-${name}`, ...lines, 'server app <APP>', ''].join('\n');
const DEFAULT = 'default_backend <NAME>-0';

const haproxy: readonly OrdinarySite[] = [
  { ...plain, config: front('option forwardfor', 'http-request del-header X-User', DEFAULT) + back('0') },
  {
    ...basic,
    config: `userlist ops\nuser ops insecure-password secret\n${front(DEFAULT)}${back('0', 'http-request auth unless { http_auth(ops) }')}`,
  },
  {
    ...login,
    config: front(DEFAULT) + back('0', 'http-request allow if { req.cook(session) -m str 1 }', 'http-request deny'),
  },
  { ...rewrites, config: front(DEFAULT) + back('0', 'http-request replace-path ^/v1(/.*) \\1') },
  {
    ...cors,
    config:
      front(
        'http-request return status 204 if METH_OPTIONS',
        'http-after-response set-header Access-Control-Allow-Origin *',
        DEFAULT,
      ) + back('0'),
  },
  { ...hosts, config: front('use_backend <NAME>-www if { hdr_beg(host) www }', DEFAULT) + back('0') + back('www') },
  {
    ...twoSecrets,
    config:
      front(
        'use_backend <NAME>-0 if { path_beg /api }',
        'use_backend <NAME>-1 if { path_beg /admin }',
        'default_backend <NAME>-www',
      ) + ['0', '1', 'www'].map((name) => back(name)).join(''),
  },
  {
    ...privateCa,
    config: 'listen <NAME>\nbind 127.0.0.1:<PORT> ssl crt <PEM>\nserver app <TLS> ssl verify required ca-file <PEM>\n',
  },
  {
    name: 'own-variables',
    config:
      front(
        'http-request set-var(txn.version) str(7)',
        'log-format "site %f %ST %[var(txn.version)] %[capture.req.uri]"',
        DEFAULT,
      ) + back('0', 'http-request set-header X-Version %[var(txn.version)]'),
    requests: [get('/')],
  },
  { name: 'errors-only', config: front('option dontlog-normal', DEFAULT) + back('0'), requests: [get('/')] },
  { ...exempt, config: front(DEFAULT) + back('0') },
];

const site = (...lines: string[]): string => block('http://:<PORT>', ...lines);
const log = (...lines: string[]): string => block('log', 'output file <DIR>/site.log', ...lines);
const PROXY = 'reverse_proxy <APP>';

const caddy: readonly OrdinarySite[] = [
  { ...plain, config: site(log(), 'request_header -X-User', block(PROXY, 'header_up X-Site a')) },
  {
    ...basic,
    config: site(
      log('format json'),
      block('basicauth', 'ops $2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW'),
      PROXY,
    ),
  },
  { ...login, config: site(block('forward_auth <APP>', 'uri /login', 'copy_headers X-User'), PROXY) },
  { ...rewrites, config: site(log(), block('handle_path /v1/*', 'rewrite * /inner{uri}', PROXY)) },
  {
    ...cors,
    config: site(
      'header Access-Control-Allow-Origin *',
      '@preflight method OPTIONS',
      block('handle @preflight', 'respond 204'),
      block('handle', PROXY),
    ),
  },
  { ...hosts, config: `${block('http://www.test:<PORT>', log(), PROXY)}\n${block('http://api.test:<PORT>', PROXY)}` },
  { ...hosts, name: 'fallback-site', config: `${site(PROXY)}\n${block('http://api.test:<PORT>', PROXY)}` },
  { ...twoSecrets, config: site(log(), ...['/api/*', '/admin/*', ''].map((path) => block(`handle ${path}`, PROXY))) },
  {
    ...privateCa,
    config: block(
      'https://localhost:<PORT>',
      'tls <PEM> <PEM>',
      block(
        'reverse_proxy https://<TLS>',
        block('transport http', 'tls_trusted_ca_certs <PEM>', 'tls_server_name localhost'),
      ),
    ),
  },
  {
    name: 'snippet',
    config: [
      block('(logged)', log(block('format filter', 'wrap json', block('fields', 'request>headers>X-Private delete')))),
      site('import logged', block('route', 'error /broken 503', PROXY), block('handle_errors', 'respond sorry 503')),
    ].join('\n'),
    requests: [get('/', { headers: { 'x-private': 'hidden-by-the-site' } }), get('/broken', { status: 503 })],
  },
  { ...exempt, config: site(PROXY) },
];

export const ordinarySites: Readonly<Record<ProxyName, readonly OrdinarySite[]>> = { nginx, haproxy, caddy };

/** The main configuration file of each proxy. Each site is in a file of its own in the directory `sites`. */
export const mainFiles: Readonly<Record<ProxyName, string>> = {
  nginx: `daemon off; master_process off; pid <DIR>/pid; error_log <DIR>/site.log warn; events {}
http {
${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path <DIR>/temp;`).join(' ')}
variables_hash_max_size 8192; variables_hash_bucket_size 128;
log_format site 'site $server_port $remote_user "$request" $status';
access_log <DIR>/site.log site;
proxy_set_header Host $host;
include sites/*;
}`,
  haproxy: `global\nmaxconn 100\nnbthread 1\nlog stdout format raw local0
defaults\nmode http\nlog global\nlog-format "site %f %b %ST %r"\ntimeout connect 30s\ntimeout client 30s\ntimeout server 30s\n`,
  caddy: '{\nadmin off\nauto_https off\ndefault_bind 127.0.0.1\ngrace_period 1s\n}\nimport sites/*\n',
};
