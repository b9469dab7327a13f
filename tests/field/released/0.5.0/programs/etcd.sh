# recipes.md: etcd
secrets=etcd units=etcd

on_hub() { import etcd --use signs --lifetime 20s; }

on_host() {
  printf 'ETCD_%s\n' LISTEN_PEER_URLS=http://127.0.0.1:2380 BCRYPT_COST=4 >> /etc/default/etcd
  systemctl start etcd
  for command in 'user add root:root' 'auth enable'; do etcdctl --endpoints 127.0.0.1:2379 $command; done
  printf '{{send}}' > /etc/etcd-key.tmpl
  rollcall run --secret etcd --listen :2379 --grant etcd
  edit etcd << 'END'
[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret etcd --listen :2379 --to 127.0.0.1:2479 --drain-timeout 10s \
  --jwt --header token --share-port --ready-path /etcdserverpb.Auth/UserList --template /etc/etcd-key.tmpl \
  -- etcd --listen-client-urls http://127.0.0.1:2479 --advertise-client-urls http://%H:2379 \
  --auth-token jwt,sign-method=HS256,priv-key={template}
END
}

call() { etcdctl --endpoints 127.0.0.1:2379 --user root:root --dial-timeout 2m --command-timeout 2m put greeting hello; }
ask() { get -H "Authorization: $(jwt "$1" '"username":"root","revision":99')" -d {} 127.0.0.1:2479/v3/auth/user/list; }
verify() { only_new etcd ask; }
