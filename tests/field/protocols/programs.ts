/**
 * The six servers of the field test in `member.ts`. Each accepts only one value of a secret, and has its client or peer
 * on a second host. All are configured as their own manuals describe.
 */
import { randomBytes } from 'node:crypto';

export interface Program {
  readonly name: string;
  /** The name of its secret in Rollcall. */
  readonly secret: string;
  /** The secret's value before the first rotation. */
  readonly first: string;
  /** The scripts that install it on the server's host and on the second host. `$VALUE` is the first value. */
  readonly deploy: readonly [string, string];
  /** For each code block of its recipe, the hosts on which that block runs. */
  readonly connects: readonly ('server' | 'client' | 'both')[];
  /**
   * The units that a plain restart restarts, on the server's host and on the second host. An empty string means none.
   */
  readonly units: readonly [string, string];
  /** A script for the second host, which succeeds while the two sides work together. */
  readonly works: string;
  /** A script for the second host, which prints the value that this host uses now. */
  readonly current: string;
  /**
   * A script for the second host, which succeeds if the server accepts `$VALUE`. It is independent of the recipe's
   * check command.
   */
  readonly accepts: string;
  /**
   * Set if the server gets a front (Rollcall's proxy on its port), so no request may fail. The other servers get a
   * cutover, which briefly interrupts their clients.
   */
  readonly hasFront?: true;
  /** A value with which the server cannot start. */
  readonly broken?: string;
}

const password = (): string => `p${randomBytes(16).toString('hex')}`;

const nats = (peer: string): string => `cat > /etc/nats-server.conf <<END
listen: 127.0.0.1:4222
http: 127.0.0.1:8222
cluster {
  name: fleet
  listen: 0.0.0.0:6222
  authorization {
    user: route
    password: $VALUE
  }
  routes = [ nats-route://route:$VALUE@${peer}:6222 ]
}
END
systemctl start nats-server`;

const bind = (zone: string): string => `cd /etc/bind
printf 'key "transfer" {\\n\\talgorithm hmac-sha256;\\n\\tsecret "%s";\\n};\\n' "$VALUE" > transfer.key
chown root:bind transfer.key; chmod 640 transfer.key
echo 'options { directory "/var/cache/bind"; recursion no; dnssec-validation no; };' > named.conf.options
echo 'include "/etc/bind/transfer.key"; zone "fleet.test" { ${zone} allow-transfer { key transfer; }; };' > named.conf.local
printf '$TTL 60\\n@ SOA ns admin 1 60 60 600 60\\n@ NS ns\\nns A 192.0.2.2\\n' > /var/cache/bind/fleet.zone
systemctl start named`;

const transfer = (key: string, from: string): string =>
  `dig +time=1 +tries=1 ${key} @${from} fleet.test AXFR | grep -q 'IN.SOA'`;

const SLAPD = `systemctl start slapd
ldapmodify -Q -Y EXTERNAL -H ldapi:/// <<END
dn: olcDatabase={1}mdb,cn=config
changetype: modify
replace: olcAccess
olcAccess: to attrs=userPassword by dn.exact=gidNumber=0+uidNumber=0,cn=peercred,cn=external,cn=auth manage by self write by anonymous auth
olcAccess: to * by dn.exact=gidNumber=0+uidNumber=0,cn=peercred,cn=external,cn=auth manage by users read by anonymous auth
END
ldapadd -Q -Y EXTERNAL -H ldapi:/// <<END
dn: cn=nslcd,dc=nodomain
objectClass: organizationalRole
objectClass: simpleSecurityObject
cn: nslcd
userPassword: $(slappasswd -s "$VALUE")

dn: uid=alice,dc=nodomain
objectClass: account
objectClass: posixAccount
cn: alice
uid: alice
uidNumber: 5001
gidNumber: 5001
homeDirectory: /home/alice
END`;

const NSLCD = `printf '%s\\n' 'uid nslcd' 'gid nslcd' 'uri ldap://server/' 'base dc=nodomain' \\
  'binddn cn=nslcd,dc=nodomain' "bindpw $VALUE" > /etc/nslcd.conf
sed -i 's/^passwd:.*/passwd: files ldap/' /etc/nsswitch.conf
systemctl restart nslcd`;

const CONSUMER = `echo "AMQP_PASSWORD=$VALUE" > /etc/consumer.env; chmod 600 /etc/consumer.env
amqp-declare-queue -s server --username jobs --password "$VALUE" -d -q jobs
cat > /etc/systemd/system/consumer.service <<'END'
[Unit]
StartLimitIntervalSec=0
[Service]
EnvironmentFile=/etc/consumer.env
ExecStart=amqp-consume -s server --username jobs --password \${AMQP_PASSWORD} -q jobs cat
Restart=always
RestartSec=1
END
systemctl start consumer`;

const publish = (value: string): string =>
  `amqp-publish -s server --username jobs --password "${value}" -r jobs -b job`;

const HTTPS_SITE = `mkdir -p /etc/nginx/tls; cd /etc/nginx
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=server -keyout tls/api.key -out tls/api.crt
cat > sites-available/api <<END
server {
  listen 443 ssl;
  ssl_certificate /etc/nginx/tls/api.crt;
  ssl_certificate_key /etc/nginx/tls/api.key;
  if (\\$http_x_node_token != "$VALUE") { return 401; }
  return 200;
}
END
ln -s ../sites-available/api sites-enabled/; systemctl restart nginx`;

const call = (value: string): string => `curl -fsSk -m 30 -H "X-Node-Token: ${value}" https://server/`;

export const programs: readonly Program[] = [
  {
    name: 'NATS',
    secret: 'nats-route',
    first: password(),
    deploy: [nats('client'), nats('server')],
    connects: ['both'],
    units: ['nats-server', 'nats-server'],
    works: `curl -sm 1 127.0.0.1:8222/routez | grep -q '"num_routes": [1-9]'`,
    current: `sed -n 's/^ *password: //p' /etc/nats-server.conf`,
    accepts: `printf 'CONNECT {"user":"route","pass":"%s"}\\r\\n' "$VALUE" | nc -q 1 server 6222 | grep -q 'cluster name'`,
  },
  {
    name: 'BIND',
    secret: 'transfer-key',
    first: randomBytes(32).toString('base64'),
    deploy: [
      bind('type primary; file "fleet.zone";'),
      bind('type secondary; file "fleet.copy"; primaries { 192.0.2.2 key transfer; };'),
    ],
    connects: ['both'],
    units: ['named', 'named'],
    works: `${transfer('-k /etc/bind/transfer.key', 'server')} && ${transfer('-k /etc/bind/transfer.key', 'client')}`,
    current: `sed -n 's/.*secret "\\(.*\\)";/\\1/p' /etc/bind/transfer.key`,
    accepts: transfer('-y "hmac-sha256:transfer:$VALUE"', 'server'),
    broken: 'this_value_is_not_in_base64_so_named_fails',
  },
  {
    name: 'rsyncd',
    secret: 'rsync-backup',
    first: password(),
    deploy: [
      `printf '[share]\\npath = /srv\\nauth users = backup\\nsecrets file = /etc/rsyncd.secrets\\n' > /etc/rsyncd.conf
      echo "backup:$VALUE" > /etc/rsyncd.secrets; chmod 600 /etc/rsyncd.secrets; systemctl start rsync`,
      'echo "$VALUE" > /etc/rsync.password; chmod 600 /etc/rsync.password',
    ],
    connects: ['server', 'client'],
    units: ['rsync', ''],
    works: 'rsync --password-file /etc/rsync.password backup@server::share',
    current: 'cat /etc/rsync.password',
    accepts: 'RSYNC_PASSWORD=$VALUE rsync backup@server::share',
  },
  {
    name: 'slapd',
    secret: 'ldap-bind',
    first: password(),
    deploy: [SLAPD, NSLCD],
    connects: ['client'],
    units: ['slapd', 'nslcd'],
    works: 'getent passwd alice',
    current: `sed -n 's/^bindpw //p' /etc/nslcd.conf`,
    accepts: 'ldapsearch -x -H ldap://server -D cn=nslcd,dc=nodomain -w "$VALUE" -b dc=nodomain uid=alice',
  },
  {
    name: 'RabbitMQ',
    secret: 'amqp-jobs',
    first: password(),
    deploy: [
      `systemctl start rabbitmq-server; rabbitmqctl add_user jobs "$VALUE"; rabbitmqctl set_permissions jobs '.*' '.*' '.*'`,
      CONSUMER,
    ],
    connects: ['server', 'client'],
    units: ['rabbitmq-server', 'consumer'],
    works: `. /etc/consumer.env; ${publish('$AMQP_PASSWORD')} && systemctl is-active consumer`,
    current: 'cut -d= -f2 /etc/consumer.env',
    accepts: publish('$VALUE'),
  },
  {
    name: 'nginx with HTTPS',
    secret: 'https-token',
    first: password(),
    deploy: [HTTPS_SITE, 'echo "$VALUE" > /etc/api-token; chmod 600 /etc/api-token'],
    connects: ['server', 'client'],
    units: ['nginx', ''],
    works: call('$(cat /etc/api-token)'),
    current: 'cat /etc/api-token',
    accepts: call('$VALUE'),
    hasFront: true,
  },
];
