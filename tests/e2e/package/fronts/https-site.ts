/** An HTTPS site in the stock nginx of a host. Its certificate is behind links in a private directory, as certbot keeps it. */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { AS_STRANGER, first, type Host } from './host.ts';

export const SITE = '/etc/nginx/sites-available/api';
export const LIVE = '/etc/letsencrypt/live/api.test';
export const ARCHIVE = '/etc/letsencrypt/archive/api.test';
export const AUTHORITY = '/srv/authority.pem';
export const CURL = `${AS_STRANGER} curl -sm 30 --cacert ${AUTHORITY} --resolve api.test:443:192.0.2.1`;

const GENERATIONS = 3;
const NEW_KEY = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
const NAMES = 'subjectAltName=DNS:api.test,IP:192.0.2.1,IP:2001:db8::1';

/** Starts the site with the first of several certificates. Resolves to their serial numbers. */
export async function startSite(host: Host): Promise<string[]> {
  const cwd = mkdtempSync(`${tmpdir()}/rollcall-`);
  const create = (name: string, words: string): { cert: string; key: string } => {
    execFileSync('openssl', `${NEW_KEY} -keyout ${name}.key -out ${name} ${words}`.split(' '), {
      cwd,
      stdio: 'ignore',
    });
    return { cert: readFileSync(`${cwd}/${name}`, 'utf8'), key: readFileSync(`${cwd}/${name}.key`, 'utf8') };
  };
  const root = create('root', '-subj /CN=root');
  const issuer = create('issuer', '-subj /CN=issuer -CA root -CAkey root.key');
  const pairs = Array.from({ length: GENERATIONS }, () =>
    create('site', `-subj /CN=api.test -CA issuer -CAkey issuer.key -addext ${NAMES}`),
  );
  rmSync(cwd, { recursive: true });
  const files = pairs.map(
    ({ cert, key }, at) =>
      `echo '${cert}${issuer.cert}' > ${ARCHIVE}/fullchain${at}.pem; echo '${key}' > ${ARCHIVE}/privkey${at}.pem`,
  );
  await host.run(`echo '${root.cert}' > ${AUTHORITY}; mkdir -p ${LIVE} ${ARCHIVE}
    ${files.join('\n')}
    chmod -R go= /etc/letsencrypt; chown -R www-data ${ARCHIVE}
    ${linkGeneration(0)}
    cat > ${SITE} <<'END'
server {
  listen 443 ssl http2; listen [::]:443 ssl http2; server_name api.test; access_log off;
  ssl_certificate ${LIVE}/fullchain.pem;
  ssl_certificate_key ${LIVE}/privkey.pem;
  ssl_protocols TLSv1.3;
  location / { if ($http_x_node_token != "${first('nginx')}") { return 401; } return 200 $remote_addr; }
}
END
    rm /etc/nginx/conf.d/api.conf; ln -s ${SITE} /etc/nginx/sites-enabled; systemctl restart nginx`);
  return pairs.map(({ cert }) => new X509Certificate(cert).serialNumber);
}

/** Returns the commands with which certbot activates a certificate. */
export function linkGeneration(generation: number): string {
  return `for name in fullchain privkey; do ln -sf ../../archive/api.test/"$name"${generation}.pem ${LIVE}/$name.pem; done`;
}

/** Adds or removes a second site at the same port, and waits until the old workers have stopped accepting connections. */
export async function setOtherSite(host: Host, settings: string | undefined): Promise<void> {
  const text =
    settings === undefined ? '' : `server { listen 443 ssl; server_name other.test; ${settings} return 200; }`;
  await host.run(`echo '${text}' > /etc/nginx/sites-enabled/other; systemctl reload nginx; sleep 1`);
}

/** Resolves to the status that a stranger with the current token gets, and the serial number of the certificate. */
export async function askSite(host: Host): Promise<[status: string, serial: string]> {
  const said = await host.run(
    `${CURL} -o /dev/null -w '%{http_code} %{certs}' -H "X-Node-Token: $(cat /etc/nginx.token)" https://api.test/`,
  );
  return [said.slice(0, 3), new X509Certificate(said.slice(said.indexOf('-----BEGIN'))).serialNumber];
}

/** Resolves to the different outcomes of POST requests over HTTP/2. Each connection carries many of them. */
export async function callHttp2During(host: Host, act: () => Promise<unknown>): Promise<string> {
  const calling = host.run(`for round in $(seq 300); do test -e /run/stop-http2 ||
    ${CURL} --rate 20/s -d data -w ' %{http_code} HTTP/%{http_version}\\n' -H "X-Node-Token: $(cat /etc/nginx.token)" \\
      'https://api.test/?[1-40]' || true; done | sort -u`);
  try {
    await act();
  } finally {
    await host.run('touch /run/stop-http2');
  }
  return calling;
}
