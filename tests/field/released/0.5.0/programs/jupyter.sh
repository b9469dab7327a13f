# recipes.md: Jupyter
secrets=jupyter units=jupyter

on_hub() { import jupyter; }

on_host() {
  user_and_unit jupyter
  rollcall run --secret jupyter --listen :8888 --grant jupyter
  edit jupyter << 'END'
[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret JUPYTER_TOKEN=jupyter --listen :8888 --to 127.0.0.1:8889 --drain-timeout 10s \
  --header Authorization --query-parameter token --body-field password --share-port --ready-path /api/status \
  -- jupyter-notebook --no-browser --ip 127.0.0.1 --port 8889 --NotebookApp.allow_remote_access=True
END
}

ask() { get "127.0.0.1:$1/api/contents?token=$2" && get -H "Authorization: token $2" "127.0.0.1:$1/api/contents"; }
call() { ask 8888 "$(current jupyter)"; }
verify() { for port in 8888 8889; do only_new jupyter ask $port; done; }
