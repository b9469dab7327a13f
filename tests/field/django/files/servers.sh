# Starts PostgreSQL and Redis with a login each, and adopts both as docs/guides/rotate-a-database-password.md says.
# `sh -e servers.sh ADDRESS HOST...` runs on that address, and gives the logins to the hosts.
address=$1
shift
umask 077
new_password() { head -c 24 /dev/urandom | base64 | tr +/ ab; }
sql() { (cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 "$@"); }
database_password=$(new_password) redis_password=$(new_password) REDISCLI_AUTH=$(new_password)
export REDISCLI_AUTH

echo "listen_addresses = '$address'" >> /etc/postgresql/15/main/postgresql.conf
echo "host shop +app,rollcall $address/24 scram-sha-256" >> /etc/postgresql/15/main/pg_hba.conf
printf '%s\n' "bind 127.0.0.1 $address" 'aclfile /var/lib/redis/users.acl' >> /etc/redis/redis.conf
echo "user default on >$REDISCLI_AUTH ~* &* +@all" > /var/lib/redis/users.acl
chown redis /var/lib/redis/users.acl
systemctl start postgresql@15-main redis-server
sql << SQL
create role app login password '$database_password';
create database shop owner app;
\connect shop
set role app;
create table orders (id serial primary key, shipped boolean not null default false);
SQL
echo "ACL SETUSER app on >$redis_password ~* &* +@all -@admin" | redis-cli

cat issuers.yaml >> /etc/rollcall/agent.yaml
new_password > /etc/rollcall/postgres-password
new_password > /etc/rollcall/redis-password
rollcall agent issuer-setup app-db | sql -d shop
echo "alter role rollcall password '$(cat /etc/rollcall/postgres-password)'" | sql
rollcall agent issuer-setup cache | redis-cli
printf '>%s' "$(cat /etc/rollcall/redis-password)" | redis-cli -x ACL SETUSER rollcall
redis-cli ACL SAVE
systemctl reload postgresql@15-main
systemctl restart rollcall-agent

# The test tries these logins again at its end. No scan searches /run.
cat > /run/first.env << ENV
DATABASE_URL=postgresql://app:$database_password@control:5432/shop
REDIS_URL=redis://app:$redis_password@control:6379/0
ENV
rollcall secret import app-db --env-file /run/first.env --variable DATABASE_URL --issuer control --used-by "$@"
rollcall secret import cache --env-file /run/first.env --variable REDIS_URL --issuer control --used-by "$@"
rollcall rotation accept cache logins_unseen --for issuer:control --reason 'Short jobs get the login from Rollcall'
