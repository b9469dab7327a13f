/** A second nginx on the host, as the unit `secure`. It checks the secret of that name, and can turn TLS on and off. */
import { createSelfSignedPem } from '../self-signed.ts';
import { AS_STRANGER, first, type Host } from './host.ts';

/** The main port, one that requires a client certificate, and one that requires a server name. */
export const TLS_PORTS = { main: 8443, mutual: 8444, named: 8445 } as const;

const CONFIG = `pid /run/secure.pid; error_log stderr; events {}
http {
  access_log off; ssl_certificate /srv/secure.pem; ssl_certificate_key /srv/secure.pem;
  server { listen ${TLS_PORTS.main} ssl;
    location / { if ($http_x_node_token != "${first('secure')}") { return 401; } return 200; } }
  server { listen ${TLS_PORTS.mutual} ssl; ssl_verify_client on; ssl_client_certificate /srv/secure.pem; }
  server { listen ${TLS_PORTS.named} ssl; ssl_reject_handshake on; }
}`;
const UNIT = `[Service]
ExecStart=/usr/sbin/nginx -c /etc/secure.conf -g "daemon off;"
ExecReload=/usr/sbin/nginx -c /etc/secure.conf -s reload`;

export async function startTlsServer(host: Host): Promise<void> {
  await host.run(`cat > /etc/secure.conf <<'END'\n${CONFIG}\nEND
    cat > /etc/systemd/system/secure.service <<'END'\n${UNIT}\nEND
    echo '${createSelfSignedPem()}' > /srv/secure.pem
    echo ${first('secure')} | rollcall secret import secure --file - --format keep
    sleep 2; systemctl start secure`);
  await host.eventually('rollcall agent status | grep -w secure');
}

/** Changes the main port with a reload, and waits until the old workers have stopped accepting connections. */
export async function setTls(host: Host, isOn: boolean): Promise<void> {
  const listen = `listen ${TLS_PORTS.main}`;
  await host.run(`sed -i 's/${listen}[ a-z]*;/${listen}${isOn ? ' ssl' : ''};/' /etc/secure.conf
    systemctl reload secure; sleep 1`);
}

/** Resolves to the status that a stranger with the token gets at the main port, or to `000` without an answer. */
export function askTlsServer(host: Host, scheme: 'http' | 'https'): Promise<string> {
  const curl = `curl -ksm 5 -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${first('secure')}'`;
  return host.run(`${AS_STRANGER} ${curl} ${scheme}://192.0.2.1:${TLS_PORTS.main} || true`);
}
