x-remote-db: &remote-db
  extra_hosts:
    - db:192.0.2.2

services:
  web: *remote-db
  worker: *remote-db
