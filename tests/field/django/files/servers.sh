# `sh -e servers.sh ADDRESS` starts PostgreSQL and Redis on that address, with a login each.
address=$1
umask 077
new_password() { head -c 24 /dev/urandom | base64 | tr +/ ab; }
sql() { (cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 "$@"); }
database_password=$(new_password) redis_password=$(new_password) REDISCLI_AUTH=$(new_password)
export REDISCLI_AUTH

echo "listen_addresses = '$address'" >> /etc/postgresql/15/main/postgresql.conf
echo "host shop all $address/24 scram-sha-256" >> /etc/postgresql/15/main/pg_hba.conf
printf '%s\n' "bind 127.0.0.1 $address" 'aclfile /var/lib/redis/users.acl' >> /etc/redis/redis.conf
echo "user default on >$REDISCLI_AUTH ~* &* +@all" > /var/lib/redis/users.acl
chown redis /var/lib/redis/users.acl
systemctl start postgresql@15-main redis-server
sql << SQL
create role app login password '$database_password';
create database shop owner app;
\connect shop
set role app;
create table orders (id serial primary key, placed timestamptz default now(), shipped boolean not null default false);
SQL
echo "ACL SETUSER app on >$redis_password ~* &* +@all -@admin" | redis-cli
redis-cli ACL SAVE
# What the operator would type at the prompt.
echo "$REDISCLI_AUTH" > /run/redis-admin

# The test tries these logins again at its end. No scan searches /run.
cat > /run/first.env << ENV
DATABASE_URL=postgresql://app:$database_password@control:5432/shop
REDIS_URL=redis://app:$redis_password@control:6379/0
SECRET_KEY='$(python3 -c 'from django.core.management import utils; print(utils.get_random_secret_key())')'
ENV
