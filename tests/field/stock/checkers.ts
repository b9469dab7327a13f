/** The programs that check their secret when they are called. */
import { checks, type Program } from './program.ts';

const STATUS = "curl -sS -m 20 -o /dev/null -w '%{http_code}'";

/** Any answer over UDP will do. The query asks for the SOA record of the root. */
const ASK_DNS = `python3 -c 'import socket
wire = socket.socket(type=socket.SOCK_DGRAM); wire.settimeout(20); wire.connect(("127.0.0.1", 53))
wire.send(bytes.fromhex("abcd 0000 0001 0000 0000 0000 00 0006 0001")); assert wire.recv(512).hex().startswith("abcd")'`;

export const checkers: readonly Program[] = [
  {
    name: 'dovecot',
    packages: ['dovecot-core'],
    unit: 'dovecot.service',
    setup: `cat > /etc/dovecot/conf.d/90-doveadm.conf << END
doveadm_password = $VALUE
service doveadm {
  inet_listener http {
    address = 127.0.0.1
    port = 8082
  }
}
END`,
    uses: checks(`${STATUS} -u "doveadm:$VALUE" 127.0.0.1:8082/doveadm/v1`, /^200$/, /^401$/),
    port: {
      flag: '--listen 127.0.0.1:8082',
      more: '--basic-user doveadm --ready-path /doveadm/v1',
      calls: 'http http://127.0.0.1:8082/doveadm/v1 $TOKEN_FILE doveadm:',
    },
    transient: /doveadm|stats|auth/,
  },
  {
    name: 'pdns',
    packages: ['pdns-backend-bind', 'pdns-server'],
    unit: 'pdns.service',
    setup: `cat > /etc/powerdns/pdns.d/api.conf << END
local-address=127.0.0.1
security-poll-suffix=
webserver-address=127.0.0.1
api=yes
api-key=$VALUE
END`,
    uses: checks(`${STATUS} -H "X-API-Key: $VALUE" 127.0.0.1:8081/api/v1/servers`, /^200$/, /^401$/),
    port: {
      flag: '--listen 127.0.0.1:8081',
      // Its statistics and /metrics need no key.
      more: '--header X-API-Key --share-port --ready-path /api/v1/servers',
      calls: 'http http://127.0.0.1:8081/api/v1/servers $TOKEN_FILE X-API-Key',
      otherSocket: ASK_DNS,
    },
  },
  {
    name: 'zabbix-agent',
    packages: ['openssl', 'zabbix-agent'],
    unit: 'zabbix-agent.service',
    setup: `echo "$VALUE" | install -m 600 -o zabbix /dev/stdin /etc/zabbix/agent.psk
sed -i /^ServerActive=/d /etc/zabbix/zabbix_agentd.conf
cat > /etc/zabbix/zabbix_agentd.conf.d/psk.conf << END
ListenIP=127.0.0.1
TLSAccept=psk
TLSConnect=psk
TLSPSKIdentity=web
TLSPSKFile=/etc/zabbix/agent.psk
END`,
    uses: checks(
      'timeout 20 openssl s_client -brief -tls1_2 -psk_identity web -psk "$VALUE" 127.0.0.1:10050 < /dev/null',
      /CONNECTION ESTABLISHED/,
      /alert|unexpected eof|errno=104/,
    ),
  },
  {
    name: 'coturn',
    packages: ['coturn'],
    unit: 'coturn.service',
    setup: `cat >> /etc/turnserver.conf << END
listening-ip=127.0.0.1
relay-ip=127.0.0.1
allow-loopback-peers
no-cli
no-tls
no-dtls
realm=example.org
use-auth-secret
static-auth-secret=$VALUE
END`,
    uses: checks(
      'timeout 20 turnutils_uclient -v -y -n 1 -u caller -W "$VALUE" 127.0.0.1',
      /Received relay addr/,
      /Cannot complete Allocation/,
    ),
  },
];
