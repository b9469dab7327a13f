# recipes.md: Jupyter
secrets=jupyter units='rollcall-front-jupyter jupyter'

on_hub() { import jupyter; }

on_host() {
  user_and_unit jupyter
  install -d -o jupyter ~jupyter/.jupyter
  printf 'c.NotebookApp.%s\n' "ip = '0.0.0.0'" 'open_browser = False' "token = '$(first jupyter)'" \
    > ~jupyter/.jupyter/jupyter_notebook_config.py
  echo ExecStart=/usr/bin/jupyter-notebook >> /etc/systemd/system/jupyter.service
  systemctl start jupyter
  eventually ask "$(first jupyter)"
  rollcall service connect jupyter ~jupyter/.jupyter/jupyter_notebook_config.py --listen :8888 --drain-timeout 10s \
      --header Authorization --query-parameter token --body-field password --share-port --ready-path /api/status --yes
  has_front jupyter
}

ask() { get "127.0.0.1:8888/api/contents?token=$1" && get -H "Authorization: token $1" 127.0.0.1:8888/api/contents; }
call() { ask "$(current jupyter)"; }
verify() { only_new jupyter ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove jupyter
  verify
}
