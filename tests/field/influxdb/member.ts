/** InfluxDB checks JWTs that its callers sign with a shared secret. Others log in with a password on the same port. */
import { bearer, type Caller, send, signJwt } from '../harness/calls.ts';
import { behindFront } from '../harness/front.ts';
import type { Member } from '../harness/member.ts';

const PASSWORD = 'the-password-of-the-admin';
const QUERY = '/query?db=site&q=SELECT+count(value)+FROM+load';
const COUNT = /"columns":\["time","count"\]/;
const SETTINGS = `INFLUXDB_REPORTING_DISABLED=true
INFLUXDB_BIND_ADDRESS=127.0.0.1:8088
INFLUXDB_HTTP_LOG_ENABLED=false
INFLUXDB_DATA_QUERY_LOG_ENABLED=false
`;

const signed = ({ secret }: Caller) => bearer(signJwt({ username: 'admin' }, secret));

function write(caller: Caller): Promise<string> {
  const headers = { ...signed(caller), 'content-type': 'text/plain' };
  return send(caller, '/write?db=site', { headers, body: 'load value=1', expects: /x-influxdb-version/ });
}

export const influxdb: Member = behindFront({
  name: 'influxdb',
  packages: ['influxdb'],
  port: 8_086,
  request: "curl -H 'Authorization: Bearer JWT' 'localhost:8086/query?q=SHOW+DATABASES'",
  async install(host, secret, { eventually }) {
    const query = `curl -fsS -u admin:${PASSWORD} 127.0.0.1:8086/query --data-urlencode`;
    host.write('/etc/default/influxdb', SETTINGS);
    await host.run(`sed -i '/^\\[http\\]/a auth-enabled = true\\nshared-secret = "${secret}"' /etc/influxdb/influxdb.conf
      systemctl start influxdb`);
    await eventually(host, `${query} "q=CREATE USER admin WITH PASSWORD '${PASSWORD}' WITH ALL PRIVILEGES"`);
    await host.run(`${query} 'q=CREATE DATABASE site'`);
  },
  seed: write,
  calls: {
    writer: write,
    reader: (caller) => send(caller, QUERY, { headers: signed(caller), expects: COUNT }),
  },
  others: {
    password: (caller) =>
      send(caller, QUERY, { headers: { authorization: `Basic ${btoa(`admin:${PASSWORD}`)}` }, expects: COUNT }),
    ping: (caller) => send(caller, '/ping', { expects: /x-influxdb-version/ }),
  },
});
