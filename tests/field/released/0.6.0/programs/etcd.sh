# recipes.md: etcd
secrets=etcd units='rollcall-front-etcd etcd'

on_hub() { import etcd --use signs --lifetime 20s; }

on_host() {
  mkdir -p /etc/etcd
  printf %s "$(first etcd)" > /etc/etcd/jwt.key
  printf 'ETCD_%s\n' LISTEN_CLIENT_URLS=http://0.0.0.0:2379 ADVERTISE_CLIENT_URLS=http://control:2379 \
    LISTEN_PEER_URLS=http://127.0.0.1:2380 AUTH_TOKEN=jwt,sign-method=HS256,priv-key=/etc/etcd/jwt.key BCRYPT_COST=4 >> /etc/default/etcd
  systemctl start etcd
  for command in 'user add root:root' 'auth enable'; do etcdctl --endpoints 127.0.0.1:2379 $command; done
  rollcall service connect etcd /etc/etcd/jwt.key --listen :2379 --drain-timeout 10s \
      --jwt --header token --share-port --ready-path /etcdserverpb.Auth/UserList --yes
  has_front etcd
}

call() { etcdctl --endpoints 127.0.0.1:2379 --user root:root --dial-timeout 2m --command-timeout 2m put greeting hello; }
ask() { get -H "Authorization: $(jwt "$1" '"username":"root","revision":99')" -d {} 127.0.0.1:2379/v3/auth/user/list; }
verify() { only_new etcd ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove etcd
  verify
}
